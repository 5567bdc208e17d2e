"""The mechanism that runs process tests in the simulator: virtual_clock.py and simulator/process_tests.py."""
import contextlib
import re

import pytest

import harness
import virtual_clock
from prerequisites import unavailable

SAMPLES = '''
import os, select, signal, socket, subprocess, sys, threading, time
import harness, pytest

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

def test_pipes():
    assert subprocess.check_output("seq 100000 | sed s/0/o/ | tail -n 1", shell=True) == b"1o0000\\n"

def test_stops():
    with subprocess.Popen(["sh", "-c", "kill -STOP $$; exit 7"]) as child:
        assert os.WIFSTOPPED(os.waitpid(child.pid, os.WUNTRACED)[1])
        child.send_signal(signal.SIGCONT)
    assert child.returncode == 7

def test_measures():
    harness.cpu_seconds(os.getpid())

def test_calls_what_is_forbidden():
    """The simulator needs getsockname itself, but the filter still refuses it to the program."""
    done = subprocess.run([sys.executable, "-c", """if True:
        import ctypes, socket
        ours, _ = socket.socketpair()
        seccomp = ctypes.CDLL("libseccomp.so.2", ctypes.RTLD_GLOBAL)
        seccomp.seccomp_init.restype = ctypes.c_void_p
        rules = ctypes.c_void_p(seccomp.seccomp_init(0x30000))  # SCMP_ACT_TRAP
        for name in b"write", b"fcntl", b"fstat", b"newfstatat", b"futex", b"epoll_wait", b"rt_sigprocmask", b"exit_group":
            seccomp.seccomp_rule_add(rules, 0x7fff0000, seccomp.seccomp_syscall_resolve_name(name), 0)  # SCMP_ACT_ALLOW
        ctypes.CDLL(None).seccomp_load(rules)
        print("loaded", flush=True)
        ours.getsockname()
        print("allowed", flush=True)"""], capture_output=True)
    assert done.stdout == b"loaded\\n"
    assert done.returncode == -signal.SIGSYS

def test_fails():
    assert 1 == 2

def test_leaks(request):
    request.addfinalizer(lambda: pytest.fail("a leak"))

def test_dies():
    os._exit(0)

def test_skips():
    pytest.skip("a reason")
'''


def test_the_simulator_is_the_default():
    assert harness.IS_SIMULATED or not virtual_clock.is_enabled()


@pytest.mark.real_time("kernel")
def test_hours_pass_repeatably_and_every_outcome_is_reported(tmp_path, capsys, monkeypatch):
    if obstacle := virtual_clock.launch.obstacle():
        unavailable(obstacle)
    monkeypatch.setenv("BULKHEAD_SEED", "1")
    (tmp_path / "test_samples.py").write_text(SAMPLES)
    with contextlib.closing(virtual_clock.Runner()) as runner, runner.open(tmp_path / "test_samples.py") as simulate:
        def run(name):
            virtual_clock.report(simulate(name))

        run("test_waits")
        run("test_pipes")
        run("test_stops")
        run("test_calls_what_is_forbidden")
        for name, text in (("test_fails", "1 == 2"), ("test_leaks", "a leak"), ("test_dies", "ended early"),
                           ("test_measures", r'real_time\("cpu"\)')):
            with pytest.raises(pytest.fail.Exception, match=text):
                run(name)
        with pytest.raises(pytest.skip.Exception, match="^a reason$"):
            run("test_skips")
        run("test_waits")
    traces = re.findall(r"trace (\w+)", capsys.readouterr().out)
    assert traces[0] == traces[-1]
