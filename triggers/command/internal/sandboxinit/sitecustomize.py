"""Keeps Python from loading a module that lies in the sandbox's /tmp only because it starts there.

A script may have unpacked a sender's json.py into that folder, which the node does not see.
"""
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

TEMPORARY = "/tmp/", "/dev/shm/"


class Withheld:
    """The finder for the current folder. It finds nothing."""

    def __init__(self, folder: str) -> None:
        self.folder = folder

    def find_spec(self, name: str, target: "ModuleType | None" = None) -> "ModuleSpec | None":
        at = os.path.join(self.folder, name.rpartition(".")[2])
        if os.path.exists(at + ".py") or os.path.exists(at + "/__init__.py"):
            print("wakefs: %r is not imported, since a sender may have chosen it; "
                  "if the command itself writes it, set PYTHONPATH=." % at, file=sys.stderr)
        return None


def find_finder(folder: str) -> "Any":  # typeshed asks for methods that Python 3.12 has dropped
    is_temporary = (folder + "/").startswith(TEMPORARY) and os.path.isdir(folder)
    if is_temporary and folder == os.getcwd() and sys.path[:1] in ([""], [folder]) and is_on_tmp(folder):
        return Withheld(folder)
    raise ImportError


def is_on_tmp(folder: str) -> bool:
    """A folder of the machine or of wakefs may be mounted below /tmp."""
    return os.stat(folder).st_dev in [os.stat(top).st_dev for top in TEMPORARY]


def start_other() -> None:
    """Runs the sitecustomize of the installation, which this one hides."""
    own = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ImportError as error:
        if error.name != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, own)


sys.path.remove(os.path.dirname(__file__))
# With a script, Python searches the script's folder instead. A folder in PYTHONPATH has its finder
# already.
if getattr(sys, "argv", [""])[0] in ("", "-", "-c", "-m"):
    sys.path_hooks.insert(0, find_finder)
start_other()
