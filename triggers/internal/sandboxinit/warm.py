"""The parent of a warm start. warm.go has the design, and the messages on descriptor 3."""
import sys

AT_START = set(sys.modules)
# This program's own imports must not come from the current folder.
SEES_FOLDER = sys.path[0] == "" and sys.path.pop(0) == ""

import array, ast, atexit, ctypes, gc, io, os, resource, signal, socket, stat, types
from importlib.machinery import PathFinder, SourceFileLoader

SET_DUMPABLE, SET_CHILD_SUBREAPER, WAIT_ALL = 4, 36, 0x40000000
EXITING = 4  # among the flags of a thread
MAX_ARGUMENTS = 1 << 18
FILES = io.FileIO, io.BufferedReader, io.BufferedWriter, io.BufferedRandom, io.TextIOWrapper

prctl = ctypes.CDLL(None).prctl
init = socket.socket(fileno=3)
init.set_inheritable(False)
del sys.argv[0]
script = os.path.join(os.getcwd(), sys.argv[0])
folder = os.path.dirname(os.path.realpath(script))


class Cold(Exception):
    """A fork would break something."""


def own_file(module):
    """Returns the file of a module or package that lies beside the script, or None."""
    spec = SEES_FOLDER and PathFinder.find_spec(module.partition(".")[0], [folder])
    return spec.origin if spec and spec.has_location else None


def modules_of(statement):
    """Returns the modules that a statement imports, or None if it may change how later ones load."""
    if isinstance(statement, ast.Import):
        return [alias.name for alias in statement.names]
    if isinstance(statement, ast.ImportFrom) and not statement.level:
        return [statement.module]

    value = statement.value if isinstance(statement, ast.Expr) else None
    if isinstance(value, ast.Constant):
        return []
    is_use = isinstance(value, ast.Call) and getattr(value.func, "attr", "") == "use"
    if is_use and getattr(value.func.value, "id", "") in ("matplotlib", "mpl"):
        return [] if all(isinstance(argument, ast.Constant) for argument in value.args) else None
    return None


def make_imports(file, seen):
    """Runs the imports of libraries with which a file begins, and goes on in an own module."""
    with open(file, "rb") as source:
        statements = ast.parse(source.read(), file).body

    names = {}
    for statement in statements:
        modules = modules_of(statement)
        if modules is None:
            return
        for own in filter(None, map(own_file, modules)):
            if own.endswith(".py") and own not in seen:
                make_imports(own, seen | {own})
            return
        exec(compile(ast.Module([statement], []), file, "exec"), names)


def capturing(action):
    """Returns what an action has printed to the standard output and to the standard error."""
    pipes = [os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC) for _ in (1, 2)]
    for fd, (_, writer) in enumerate(pipes, 1):
        os.dup2(writer, fd)
        os.close(writer)
    action()
    sys.stdout.flush()
    sys.stderr.flush()
    ctypes.CDLL(None).fflush(None)

    printed = []
    for fd, (reader, _) in enumerate(pipes, 1):
        os.write(fd, b".")  # so that the read finds something
        printed.append(os.read(reader, 1 << 17)[:-1])
        os.dup2(0, fd)
        os.close(reader)
    return printed


def thread_names():
    """Yields the names of the threads, without those that are just ending."""
    for task in os.listdir("/proc/self/task"):
        try:
            with open("/proc/self/task/%s/stat" % task, errors="replace") as status:
                name, _, rest = status.read().partition("(")[2].rpartition(")")
        except OSError:
            continue
        if not int(rest.split()[6]) & EXITING:
            yield name


def set_pool(threads):
    """Sizes the pool that numexpr starts when pandas imports it, and returns its former size."""
    numexpr = sys.modules.get("numexpr")
    return numexpr.set_num_threads(threads) if numexpr else 1


def open_files(above):
    """Yields the open descriptors, without those of devices."""
    for fd in map(int, os.listdir("/proc/self/fd")):
        is_open = fd > above and os.path.lexists("/proc/self/fd/%d" % fd)
        if is_open and not stat.S_ISCHR(os.fstat(fd).st_mode):
            yield fd


def check_fork():
    """Raises Cold if the imports have left something that a fork would lose or share."""
    for name in {name.partition(".")[0] for name in sys.modules} - AT_START:
        if own_file(name):
            raise Cold("its own module %s has the name of one that a library imports" % name)

    # Some libraries, such as OpenBLAS, end their threads before a fork. That of jemalloc, which
    # pyarrow has, only tidies memory.
    if os.fork() == 0:
        os._exit(0)
    os.wait()
    if sum(not name.startswith("jemalloc") for name in thread_names()) > 1:
        raise Cold("one of its imports starts a thread")
    if reap(os.WNOHANG):
        raise Cold("one of its imports starts a process")

    for fd in open_files(above=3):
        raise Cold("one of its imports keeps %s open" % os.readlink("/proc/self/fd/%d" % fd))

    view = os.stat("/").st_dev
    with open("/proc/self/maps", errors="replace") as maps:
        for fields in map(str.split, maps):
            is_shared = fields[1][1::2] == "ws"
            if is_shared or fields[3] == "%02x:%02x" % (os.major(view), os.minor(view)):
                raise Cold("one of its imports maps %s" % (" ".join(fields[5:]) or "shared memory"))


def reap(flags):
    """Waits for the other processes, and reports whether one is left."""
    try:
        while os.waitpid(-1, flags | WAIT_ALL)[0] != 0:
            pass
        return True
    except ChildProcessError:
        return False


def serve():
    """Forks for each job, and returns in the child."""
    while init.recv(1, socket.MSG_PEEK):
        child = os.fork()
        if child == 0:
            return

        pid = 0
        while pid != child:
            pid, status = os.waitpid(-1, WAIT_ALL)
        init.send(b"status %d" % status)

        reap(0)
        used = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
        init.send(b"alone %d" % (sum(u.ru_utime + u.ru_stime for u in used) * 1e9))
    os._exit(0)


def take_job():
    """Makes this process one that the interpreter has started for the job."""
    arguments, control, _, _ = init.recvmsg(MAX_ARGUMENTS, socket.CMSG_SPACE(3 * 4))
    init.close()
    for to, fd in enumerate(array.array("i", control[0][2])):
        os.dup2(fd, to)
        os.close(fd)
    sys.argv[:] = map(os.fsdecode, arguments.split(b"\0"))

    os.setpgid(0, 0)
    os.chdir(current)
    prctl(SET_DUMPABLE, 1, 0, 0, 0)
    signal.pthread_sigmask(signal.SIG_SETMASK, signals)
    for fd, text in enumerate(printed, 1):
        os.write(fd, text)

    set_pool(pool)

    # The module random does this by itself.
    if "numpy.random" in sys.modules:
        sys.modules["numpy.random"].seed()
    if "torch" in sys.modules:
        sys.modules["torch"].seed()
    sys.path_importer_cache.pop(folder, None)


def is_closed(file):
    try:
        return file.closed
    except ValueError:  # it has been detached
        return True


def finalizers():
    """Returns the __del__ of each object that is not frozen, unless it is a closed file."""
    found = []  # a generator would find itself
    for thing in gc.get_objects():
        finalizer = getattr(type(thing), "__del__", None)
        if finalizer and not (type(thing) in FILES and is_closed(thing)):
            found.append(finalizer)
    return found


def is_tidy():
    """Reports whether the teardown of all modules would neither run code nor close a file."""
    try:
        if imports_finalize or finalizers() or any(open_files(above=2)):
            return False
        for stream in sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__:
            stream.flush()
    except Exception:
        return False  # the teardown reports it, if it matters
    return True


def finish():
    """Spares a child the teardown if it can, because that copies every page of the parent."""
    if succeeded and finishes_last and is_tidy():
        ctypes.PyDLL(None).exit(0)
    gc.unfreeze()  # or a file that a library's module holds would not be closed


def run_script():
    global succeeded
    main = types.ModuleType("__main__")
    main.__file__, main.__cached__ = script, None
    main.__loader__, main.__builtins__ = SourceFileLoader("__main__", script), __builtins__
    if "__annotations__" in globals():
        main.__annotations__ = {}
    sys.modules["__warm__"], sys.modules["__main__"] = sys.modules["__main__"], main

    try:
        with open(script, "rb") as source:
            code = compile(source.read(), script, "exec", dont_inherit=True)
        exec(code, vars(main))
        succeeded = True
    except SystemExit as end:
        succeeded = end.code is None or end.code == 0 and type(end.code) is int
        raise
    except BaseException as error:
        frames = error.__traceback__.tb_next
        sys.excepthook(type(error), error.with_traceback(frames), frames)
        sys.exit(1)


# Handlers run in reverse order, when the script's threads have ended.
succeeded, finishes_last = False, atexit._ncallbacks() == 0
atexit.register(finish)

if SEES_FOLDER:
    sys.path.insert(0, folder)
try:
    printed = capturing(lambda: make_imports(script, {script}))
    pool = set_pool(1)
    check_fork()
    imports_finalize = any(isinstance(f, types.FunctionType) for f in finalizers())
except BaseException as error:
    reason = str(error) if isinstance(error, Cold) else "an import has failed with %r" % error
    init.send(b"cold " + reason.encode(errors="replace")[:1000])
    os._exit(0)

# A job can neither read nor signal this process, and this process holds nothing of a job's view.
current = os.getcwd()
os.chdir("/")
signals = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
if prctl(SET_DUMPABLE, 0, 0, 0, 0) != 0 or prctl(SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
    os._exit(1)

# A collection in a child would write to every object, and so copy every page.
gc.freeze()
init.send(b"ready")
serve()
take_job()
run_script()
