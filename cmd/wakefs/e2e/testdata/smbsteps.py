"""A client of Samba that runs each line of its input, on the folder in its argument."""

import ctypes
import os
import select
import sys

folder = sys.argv[1]
password = os.environ["PASSWD"]
lib = ctypes.CDLL("libsmbclient.so.0", use_errno=True)
no_prompt = ctypes.CFUNCTYPE(None)(lambda: None)
lib.smbc_init(no_prompt, 0)

# Between lines, the client keeps writing to this file, as during a long copy.
copying = None


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def reopen(name, flags=0):
    url = f"smb://ada:{password}@127.0.0.1/wakefs/{folder}{name}"
    return checked(lib.smbc_open(url.encode(), os.O_RDWR | flags, 0o644))


def create(name):
    return reopen(name, os.O_CREAT | os.O_TRUNC)


def resize(file, size):
    checked(lib.smbc_ftruncate(file, ctypes.c_int64(size)))
    return file


def write(file, text):
    checked(lib.smbc_write(file, text.encode(), ctypes.c_size_t(len(text))))
    return file


def close(file):
    checked(lib.smbc_close(file))


def open_as_windows(name, access):
    """Opens a file with an access mask, and asks for an oplock. Returns the new connection."""
    from samba import credentials
    from samba.samba3 import libsmb_samba_internal, param

    settings = param.get_context()
    settings.load(os.environ["SMB_CONF_PATH"])
    user = credentials.Credentials()
    user.guess(settings)
    user.set_username("ada")
    user.set_password(password)
    user.set_kerberos_state(credentials.DONT_USE_KERBEROS)

    connection = libsmb_samba_internal.Conn("127.0.0.1", "wakefs", settings, user)
    path = (folder + name).replace("/", "\\")
    connection.create(path, CreateFlags=6, DesiredAccess=access, ShareAccess=7, CreateDisposition=1)
    return connection


for line in sys.stdin:
    exec(line)
    print("done", flush=True)
    while copying and not select.select([sys.stdin], [], [], 0.1)[0]:
        write(copying, "more")
