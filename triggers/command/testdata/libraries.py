"""Uses each module of ForkSafe. Writes results, random values and its parent's ID to a file."""
import argparse, base64, bz2, collections, configparser, csv, dataclasses, datetime, decimal
import email.utils, enum, fractions, functools, glob, gzip, hashlib, html, io, itertools, json
import logging, lzma, math, multiprocessing, os, pathlib, pickle, random, re, shutil, sqlite3
import statistics, string, struct, subprocess, sys, tarfile, tempfile, textwrap, time, typing, uuid
import wave, xml.etree.ElementTree, zipfile

import lxml.etree, numpy, openpyxl, pandas, yaml
import matplotlib
matplotlib.use("Agg")
from matplotlib import pyplot
from PIL import Image
from scipy import linalg, stats
from sklearn import cluster, utils


@dataclasses.dataclass
class Row:
    n: int


def saved(save):
    file = io.BytesIO()
    save(file)
    file.seek(0)
    return file


def digest(save):
    return hashlib.sha256(saved(save).read()).hexdigest()


def write_wave(file):
    with wave.open(file, "wb") as sound:
        sound.setparams((1, 2, 8000, 0, "NONE", ""))
        sound.writeframes(b"ab")


matrix = numpy.arange(90000.0).reshape(300, 300)  # large enough for the threads of BLAS
table = pandas.DataFrame({"key": numpy.arange(1000) % 3, "value": numpy.arange(1000)})
clusters = cluster.KMeans(2, n_init=1, random_state=1).fit([[1], [2], [9]])
pyplot.plot([1, 3, 2])

RESULTS = {
    "argparse": argparse.ArgumentParser().parse_known_args(),
    "base64": base64.b64encode(b"a"),
    "bz2": bz2.compress(b"a"),
    "collections": collections.Counter("aab"),
    "configparser": configparser.ConfigParser({"a": "b"}).defaults(),
    "csv": list(csv.reader(['a,"b,c"'])),
    "dataclasses": Row(1),
    "datetime": datetime.datetime.fromtimestamp(0).astimezone(),
    "decimal": decimal.Decimal(1) / 3,
    "email": email.message_from_string("To: a\n").items(),
    "enum": enum.Enum("Color", "RED").__module__,
    "fractions": fractions.Fraction(2, 4),
    "functools": functools.reduce(max, [1, 2]),
    "glob": glob.glob("*.py"),
    "gzip": gzip.compress(b"a", mtime=0),
    "hashlib": hashlib.md5(b"a").hexdigest(),
    "html": html.unescape("&auml;"),
    "io": io.TextIOWrapper(io.BytesIO()).encoding,
    "itertools": list(itertools.product("ab")),
    "json": json.dumps({"a": 1}),
    "logging": logging.makeLogRecord({}).process == os.getpid(),
    "lzma": lzma.compress(b"a"),
    "math": math.sqrt(2),
    "os": (os.getcwd(), sorted(os.environ)),
    "pathlib": pathlib.Path.home(),
    "pickle": pickle.loads(pickle.dumps(Row(1))),
    "random": random.Random(1).random(),
    "re": re.findall(r"\w", "a b"),
    "shutil": shutil.which("sh"),
    "sqlite3": sqlite3.connect("").execute("select 1").fetchall(),
    "statistics": statistics.median([1, 2]),
    "string": string.capwords("a b"),
    "struct": struct.pack("<i", 1),
    "subprocess": subprocess.check_output(["echo", "a"]),
    "sys": (sys.argv, sys.path, sys.modules["__mp_main__"].Row),
    "tarfile": digest(lambda file: tarfile.open(fileobj=file, mode="w").close()),
    "tempfile": tempfile.gettempdir(),
    "textwrap": textwrap.wrap("a b", 1),
    "time": time.tzname,
    "typing": typing.get_type_hints(Row),
    "uuid": uuid.uuid5(uuid.NAMESPACE_DNS, "a"),
    "wave": digest(write_wave),
    "xml": xml.etree.ElementTree.fromstring("<a>b</a>").text,
    "zipfile": digest(lambda file: zipfile.ZipFile(file, "w").close()),
    "PIL": digest(lambda file: Image.linear_gradient("L").resize((9, 9)).save(file, "JPEG")),
    "lxml": lxml.etree.fromstring("<a>b</a>").xpath("text()"),
    "matplotlib": digest(pyplot.savefig),
    "numpy": (matrix @ matrix).trace(),
    "openpyxl": openpyxl.load_workbook(saved(table.to_excel)).active["C9"].value,
    "pandas": table.query("value > 5").groupby("key").sum().to_dict(),
    "scipy": linalg.det([[1, 2], [3, 4]]),
    "sklearn": clusters.cluster_centers_.tolist(),
    "yaml": yaml.safe_load("a: [1]"),
}

RANDOM = {
    "email": email.utils.make_msgid(domain="a"),
    "random": random.random(),
    "sqlite3": sqlite3.connect("").execute("select random()").fetchall(),
    "tempfile": tempfile.mktemp(),
    "uuid": uuid.uuid4(),
    "numpy": numpy.random.rand(),
    "numpy's generator": numpy.random.default_rng().random(),
    "pandas": list(table.sample(9).index),
    "scipy": stats.norm.rvs(),
    "sklearn": utils.shuffle(list(range(30))),
}

with open(sys.argv[1], "w") as out:
    for values in RESULTS, RANDOM:
        out.writelines("%s %r\n" % item for item in values.items())
        out.write("\n")
    out.write(str(os.getppid()))
