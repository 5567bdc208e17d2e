"""The mechanism that runs process tests in the simulator: virtual_clock.py and simulator/process_tests.py."""
import re

import pytest

import harness
import virtual_clock
from prerequisites import unavailable

SAMPLES = '''
import os, select, socket, subprocess, threading, time
import pytest

def test_waits():
    begin = time.monotonic()
    time.sleep(3600)
    assert not threading.Event().wait(3600)
    subprocess.run(["/bin/sleep", "3600"], env={}, check=True)
    with socket.create_server(("127.0.0.9", 0)) as listener:
        threading.Timer(3600, lambda: socket.create_connection(listener.getsockname()).close()).start()
        assert select.select([listener], [], [])[0]
    assert 4 * 3600 <= time.monotonic() - begin < 4 * 3600 + 0.1
    while time.monotonic() - begin < 4 * 3600 + 0.2:
        pass

def test_fails():
    assert 1 == 2

def test_leaks(request):
    request.addfinalizer(lambda: pytest.fail("a leak"))

def test_dies():
    os._exit(0)

def test_skips():
    pytest.skip("a reason")
'''


def test_every_entry_names_a_test():
    for path, name in (entry.split("::") for entry in virtual_clock.entries()):
        assert f"\ndef {name}(" in (harness.TOP / "tests" / path).read_text(), f"{virtual_clock.LIST}: {path} has no {name}"


def test_hours_pass_repeatably_and_every_outcome_is_reported(tmp_path, capsys, monkeypatch):
    if obstacle := virtual_clock.launch.obstacle():
        unavailable(obstacle)
    monkeypatch.setenv("BULKHEAD_SEED", "1")
    (tmp_path / "test_samples.py").write_text(SAMPLES)
    with virtual_clock.start_runner(tmp_path / "test_samples.py") as run:
        run("test_waits")
        for name, text in (("test_fails", "1 == 2"), ("test_leaks", "a leak"), ("test_dies", "ended early")):
            with pytest.raises(pytest.fail.Exception, match=text):
                run(name)
        with pytest.raises(pytest.skip.Exception, match="^a reason$"):
            run("test_skips")
        run("test_waits")
    traces = re.findall(r"trace (\w+)", capsys.readouterr().out)
    assert traces[0] == traces[-1]
