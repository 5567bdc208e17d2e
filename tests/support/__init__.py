"""Functions, fixtures and constants that several test files use, in one module for each subject.

They build on the harnesses in tests/process and tests/integration. The conftest.py of each folder registers its fixtures."""
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("process", "integration")]
