"""The parent of a warm start. warm.go has the design, and the messages on descriptor 3."""
import sys

AT_START = set(sys.modules)
# This program's own imports must not come from the current folder.
SEES_FOLDER = sys.path[0] == "" and sys.path.pop(0) == ""

import array, ast, atexit, ctypes, gc, io, os, resource, runpy, signal, socket, stat, time, types
from importlib.machinery import PathFinder, SourceFileLoader

SET_DUMPABLE, SET_NAME, SET_CHILD_SUBREAPER, WAIT_ALL = 4, 15, 36, 0x40000000
EXITING = 4  # among the flags of a thread
MAX_ARGUMENTS = 1 << 18
FILES = io.FileIO, io.BufferedReader, io.BufferedWriter, io.BufferedRandom, io.TextIOWrapper

prctl = ctypes.CDLL(None).prctl
init = socket.socket(fileno=3)
init.set_inheritable(False)

# The arguments are ForkSafe, and then SCRIPT or -m MODULE.
FORK_SAFE, target = sys.argv[1].split(), sys.argv[2:]
module = target[1] if target[0] == "-m" else None
script = os.path.join(os.getcwd(), target[0]) if sys.version_info >= (3, 9) else target[0]
folder = os.getcwd() if module else os.path.dirname(os.path.realpath(script))
sys.argv[:] = target[:1]

if SEES_FOLDER:
    sys.path.insert(0, folder)
INSTALLED = os.path.dirname(os.__file__), "/lib-dynload", "/site-packages", "/dist-packages"
libraries = [at for at in sys.path if at.endswith(INSTALLED)]
own_folders = [at for at in sys.path if at not in libraries]


class Cold(Exception):
    """A fork would break something."""


def find_own(name):
    """Returns the spec of a module's top package, unless only the interpreter's folders have it."""
    top = name.partition(".")[0]
    spec = PathFinder.find_spec(top, own_folders)
    # A mere folder yields to an installed module of its name.
    if spec and not spec.has_location and PathFinder.find_spec(top).has_location:
        return None
    return None if top in sys.builtin_module_names else spec


def sources_of(name):
    """Yields the files that the import of a module would run, in their order."""
    folders = sys.path
    for part in name.split("."):
        spec = PathFinder.find_spec(part, folders)
        if not spec:
            return
        if spec.has_location:
            yield spec.origin
            folders = spec.submodule_search_locations or []
        else:
            folders = [os.path.join(at, part) for at in folders]


def steps_of(statement):
    """Returns pairs of a module and a statement for it, or None if later imports may depend on it."""
    if isinstance(statement, ast.Import):
        return [(alias.name, ast.copy_location(ast.Import([alias]), statement)) for alias in statement.names]
    if isinstance(statement, ast.ImportFrom) and not statement.level:
        return [(statement.module, statement)]

    value = statement.value if isinstance(statement, ast.Expr) else None
    if isinstance(value, ast.Constant):
        return []
    is_use = isinstance(value, ast.Call) and getattr(value.func, "attr", "") == "use"
    if is_use and getattr(value.func.value, "id", "") in ("matplotlib", "mpl"):
        is_constant = all(isinstance(argument, ast.Constant) for argument in value.args)
        return [("matplotlib", statement)] if is_constant else None
    return None


def make_imports(files, seen):
    """Runs the safe imports with which files begin. It ends with those of the first own module."""
    for file in files:
        if file in seen or not (file == script or file.endswith(".py")):
            return
        seen.add(file)
        with open(file, "rb") as source:
            statements = ast.parse(source.read(), file).body

        names = {}
        for steps in map(steps_of, statements):
            if steps is None:
                return
            for name, step in steps:
                if find_own(name):
                    return make_imports(sources_of(name), seen)
                if name.partition(".")[0] in FORK_SAFE:
                    exec(compile(ast.Module([step], []), file, "exec"), names)
                elif is_installed(name):  # it may change what later imports do
                    return


def is_installed(name):
    """Reports whether a module is that of a package, and not of the standard library."""
    return PathFinder.find_spec(name.partition(".")[0], [at for at in libraries if at.endswith("-packages")])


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


def open_files():
    """Yields the open descriptors, without the standard ones and those of devices."""
    for fd in map(int, os.listdir("/proc/self/fd")):
        is_open = fd > 2 and os.path.lexists("/proc/self/fd/%d" % fd)
        if is_open and not stat.S_ISCHR(os.fstat(fd).st_mode):
            yield fd


def check_fork():
    """Raises Cold if a safe library has brought in something that is not known to be safe."""
    for name in {name.partition(".")[0] for name in sys.modules} - AT_START:
        spec = find_own(name)
        if spec and spec.has_location:
            raise Cold("its own module %s has the name of one that a library imports" % name)

    # Which threads a library has depends on its build. OpenBLAS ends its own before a fork. That of
    # jemalloc, which pyarrow has, only tidies memory.
    if os.fork() == 0:
        os._exit(0)
    os.wait()
    if sum(not name.startswith("jemalloc") for name in thread_names()) > 1:
        raise Cold("one of its imports starts a thread")


def read_self(name):
    with open("/proc/self/" + name, "rb") as file:
        return file.read()


def retitle(name, words):
    """Sets what ps and pgrep show of this process. Scripts look there for other copies of themselves."""
    prctl(SET_NAME, name, 0, 0, 0)
    # If the space for the arguments does not end with a zero, the kernel shows it up to the first.
    size = title_end - title_start
    ctypes.memmove(title_start, (b" ".join(words)[:size - 2] + b"\0").ljust(size), size)


def reap():
    """Waits for all other processes."""
    try:
        while True:
            os.waitpid(-1, WAIT_ALL)
    except ChildProcessError:
        pass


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

        reap()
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
    sys.argv[1:] = map(os.fsdecode, arguments.split(b"\0")[1:])
    if hasattr(sys, "orig_argv"):  # it ends with -c, this program and its arguments
        sys.orig_argv[-3 - len(target):] = target + sys.argv[1:]

    retitle(interpreter_name, interpreter + list(map(os.fsencode, target + sys.argv[1:])))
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
    logging = sys.modules.get("logging")
    if logging:  # for %(relativeCreated)d
        logging._startTime = time.time() if isinstance(logging._startTime, float) else time.time_ns()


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
        if imports_finalize or finalizers() or any(open_files()):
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


def make_main():
    """Replaces __main__ by the script's module, which multiprocessing remembers at its import."""
    main = types.ModuleType("__main__")
    main.__builtins__ = __builtins__
    if not module:
        main.__file__, main.__cached__ = script, None
        main.__loader__ = SourceFileLoader("__main__", script)
    if "__annotations__" in globals():
        main.__annotations__ = {}
    sys.modules["__warm__"], sys.modules["__main__"] = sys.modules["__main__"], main


def run_script():
    global succeeded
    try:
        if module:
            runpy._run_module_as_main(module)  # as the interpreter does for -m
        else:
            with open(script, "rb") as source:
                code = compile(source.read(), script, "exec", dont_inherit=True)
            exec(code, vars(sys.modules["__main__"]))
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

make_main()
try:
    printed = capturing(lambda: make_imports(sources_of(module + ".__main__") if module else [script], set()))
    pool = set_pool(1)
    check_fork()
    imports_finalize = any(isinstance(f, types.FunctionType) for f in finalizers())
except BaseException as error:
    reason = str(error) if isinstance(error, Cold) else "an import has failed with %r" % error
    init.send(b"cold " + reason.encode(errors="replace")[:1000])
    os._exit(0)

# A job can neither read nor signal this process, and this process holds nothing of a job's view.
for at in list(sys.path_importer_cache):
    if not at.startswith(tuple(libraries)):
        del sys.path_importer_cache[at]
interpreter = read_self("cmdline").split(b"\0")[:-4 - len(target)]  # with its options
interpreter_name = read_self("comm")[:-1]
title_start, title_end = map(int, read_self("stat").rpartition(b")")[2].split()[45:47])
retitle(b"wakefs-warm", [b"wakefs-warm"])
current = os.getcwd()
os.chdir("/")
signals = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
if prctl(SET_DUMPABLE, 0, 0, 0, 0) != 0 or prctl(SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
    os._exit(1)

# A collection in a child would write to every object, and so copy every page.
gc.freeze()
init.send(b"ready " + b"\0".join(map(os.fsencode, libraries)))
serve()
take_job()
run_script()
