"""Which files scripts/lint gives to which linter."""
import pytest

NULL_DEREFERENCE = "int get(void)\n{\n\tint *value = 0;\n\n\treturn *value;\n}\n"
UNTYPED = "def get(value):\n    return value\n"


@pytest.fixture(autouse=True)
def configured(tree):
    tree.write(".build/default/Makefile", "AM_CPPFLAGS = -I../../include\n")
    tree.write("scripts/lint-exempt", "include/old.h\nsrc/proxy/old.c\nscripts/old.py\n")


@pytest.mark.parametrize("name, text, finding", [
    ("src/proxy/new.c", NULL_DEREFERENCE, "NullDereference"),
    ("tests/unit/new.c", NULL_DEREFERENCE, "NullDereference"),
    ("src/worker/old.c", NULL_DEREFERENCE, "NullDereference"),
    ("src/proxy/old.c", "int  a;\n", "FAILED format"),
    ("tests/new.py", "import os\n", "imported but unused"),
    ("tests/test_new.py", "from test_old import KEY\n\nprint(KEY)\n", "FAILED test-imports"),
    ("tests/support/new.py", "def get():\n    import test_old as old\n    return old\n", "FAILED test-imports"),
    ("scripts/new", "#!/usr/bin/python3\n" + UNTYPED, "no-untyped-def"),
    ("scripts/new", "#!/bin/sh\nrm $1\n", "SC2086"),
])
def test_finding(tree, name, text, finding):
    tree.write(name, text)
    result = tree.run("scripts/lint", name)
    assert result.returncode == 1 and finding in result.stdout, result.stdout


@pytest.mark.parametrize("name, text", [
    ("src/proxy/old.c", NULL_DEREFERENCE),
    ("src/proxy/routing/old.c", NULL_DEREFERENCE),
    ("src/libexec/proxy/old.c", NULL_DEREFERENCE),
    ("scripts/old.py", "import os\n" + UNTYPED),
    ("tests/new.py", UNTYPED),
])
def test_exempt(tree, name, text):
    tree.write(name, text)
    result = tree.run("scripts/lint", name)
    assert result.returncode == 0, result.stdout


def test_only_new_headers_are_checked(tree):
    tree.write("include/old.h", "int a(void);\nint a(void);\n")
    tree.write("include/new.h", "int b(void);\nint b(void);\n")
    tree.write("src/proxy/new.c", '#include "new.h"\n\n#include "old.h"\n')
    output = tree.run("scripts/lint", "src/proxy/new.c").stdout
    assert "redundant 'b'" in output and "redundant 'a'" not in output


def test_a_new_file_with_an_old_name_is_not_exempt(tree):
    old = tree.write("src/proxy/old.c", "")
    tree.write("src/proxy/tls/old.c", NULL_DEREFERENCE)
    assert "FAILED tidy" in tree.run("scripts/lint", "src/proxy/tls/old.c").stdout
    old.rename(tree.write("src/proxy/routing/old.c", ""))
    result = tree.run("scripts/lint", "src/proxy/tls/old.c")
    assert result.returncode == 1 and "replace src/proxy/old.c with its new path" in result.stdout
