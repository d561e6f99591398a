"""Prints the files below a directory, then the results of random operations on them.

Usage: random_operations.py DIRECTORY SEED
"""
import errno, mmap, os, random, stat, sys, zlib

os.chdir(sys.argv[1])
os.umask(0o022)
r = random.Random(sys.argv[2])
files = []


def tree(top="."):
    for name in sorted(os.listdir(top)):
        p = top + "/" + name
        s = os.lstat(p)
        if stat.S_ISDIR(s.st_mode):
            print(p, oct(s.st_mode))
            tree(p)
        else:
            with open(p, "rb") as f:
                print(p, oct(s.st_mode), s.st_nlink, s.st_size, zlib.crc32(f.read()))


def path(): return r.choice(["a", "b", "c", "d", "a/a", "a/b", "d/a", "d/a/b"])
def size(): return r.choice([0, 1, 4095, 4096, 20000, 300000]) + r.randrange(3)
def fd(): return r.choice(files)


def create():
    flags = r.choice([os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_CREAT | os.O_TRUNC, os.O_APPEND])
    files.append(os.open(path(), os.O_RDWR | flags, 0o666))


def mapped():
    f, n = fd(), size() + 1
    if os.fstat(f).st_size >= n:
        with mmap.mmap(f, n) as m:
            m[n // 2:] = r.randbytes(n - n // 2)


def close(): os.close(files.pop(r.randrange(len(files))))
def write(): return os.pwrite(fd(), r.randbytes(size()), size())
def read(): return zlib.crc32(os.pread(fd(), size(), size()))
def truncate(): os.ftruncate(fd(), size())
def fstat(): s = os.fstat(fd()); return s.st_size, s.st_nlink
def fsync(): os.fsync(fd())
def chmod(): os.chmod(path(), r.choice([0o700, 0o750, 0o777]))
def mkdir(): os.mkdir(path())
def rmdir(): os.rmdir(path())
def unlink(): os.unlink(path())
def rename(): os.rename(path(), path())
def link(): os.link(path(), path())


tree()
on_names, on_files = [create, chmod, mkdir, rmdir, unlink, rename, link], [close, write, read, truncate, mapped, fstat, fsync]
for _ in range(300):
    op = r.choice(on_names + on_files if files else on_names)
    try:
        print(op.__name__, op())
    except OSError as e:
        print(op.__name__, errno.errorcode[e.errno])
tree()
