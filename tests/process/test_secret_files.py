"""Files with secrets, as people paste and save them."""
import pytest
from support.programs import run

SECRET = "5e" * 32


@pytest.mark.parametrize("text, warning", [
    ("{}\r\n", None), ("{} \n", "ends with a space"), ("{}\t", "ends with a space or tab"), (" {}\n", "begins with a space"),
    ("{}\u00a0\n", "no-break")])
def test_invisible_characters_are_named(tmp_path, text, warning):
    (tmp_path / "secret").write_bytes(text.format(SECRET).encode())
    said = run("bulkheadd", "--check", "--dir", tmp_path, "--node-id", 1, "--cluster-secret-file", "secret",
               BULKHEAD_REQUIREPASS_FILE=str(tmp_path / "secret"))
    assert SECRET not in said
    for name in ("cluster-secret-file", "BULKHEAD_REQUIREPASS_FILE"):
        lines = [line for line in said.splitlines() if name in line]
        assert (lines and warning in lines[0]) if warning else not lines, said


@pytest.mark.parametrize("encoding, code, message", [("utf-8-sig", 0, "byte order mark"), ("utf-16", 78, "UTF-16")])
def test_encodings_of_windows(tmp_path, encoding, code, message):
    (tmp_path / "secret").write_text(SECRET, encoding)
    assert message in run("bulkheadd", "--check", "--dir", tmp_path, "--node-id", 1, "--cluster-secret-file", "secret", code=code)
