"""When scripts/build runs configure, and what it prints."""


def test_a_change_of_installed_packages_reconfigures(tree):
    tree.script("scripts/autogen.sh", "true")
    tree.script(".build/tree/configure", "touch config.status; echo all: >Makefile; echo >>../runs")

    def configure_runs(status_of_check):
        tree.script("bin/dpkg-query", f'case " $* " in *" check "*) echo {status_of_check} ;; esac')
        result = tree.run("scripts/build")
        assert result.returncode == 0, result.stdout
        return len((tree.path / ".build/runs").read_text())

    assert configure_runs("not-installed check") == 1
    program = tree.write(".build/default/src/bulkhead-worker", "")
    assert configure_runs("not-installed check") == 1
    assert configure_runs("installed check 1") == 2
    assert configure_runs("installed check 1") == 2
    assert configure_runs("installed check 2") == 3
    assert configure_runs("config-files check 2") == 4
    assert program.exists()


def test_progress_replaces_the_line_per_file_and_hides_no_error(tree):
    tree.script("scripts/autogen.sh", "true")
    tree.script(".build/tree/configure", "true")
    tree.script("bin/make", "seq -f '  CC       %g.o' 250; echo it is broken; exit 2")
    result = tree.run("scripts/build")
    assert result.returncode == 2 and "it is broken" in result.stdout
    assert "250 files" in result.stdout and len(result.stdout.splitlines()) == 5
