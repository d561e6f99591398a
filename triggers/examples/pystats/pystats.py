"""Writes the count, minimum, mean and maximum of each numeric column of a table as JSON.

Usage: python3 pystats.py TABLE ROWS RESULT detect|point|comma

ROWS has the rows of the CSV file TABLE as a JSON array, one on a line. The last argument is the
decimal mark. Totals are left out, and so are texts among numbers, which the result counts as
"unread". The script prints what it has left out. If the table is at fault, it prints why, and
exits with 65.
"""

import json
import math
import re
import sys

table, rows_file, result, decimal = sys.argv[1:]

MISSING = {"", "-", "na", "n/a", "#n/a", "nan", "null", "none"}
TOTAL = re.compile(r"(grand |sub-?)?totals?|sum|summe|gesamt|totale?|totaal|somme|mean|average", re.I)
DIGITS = {
    "point": re.compile(r"(\d*|[1-9]\d{0,2}(,\d{2,3})*,\d{3}|\d{1,3}( \d{3})+)(\.\d*)?(e[-+]?\d+)?", re.I),
    "comma": re.compile(r"(\d*|[1-9]\d{0,2}(\.\d{3})+|\d{1,3}( \d{3})+)(,\d*)?(e[-+]?\d+)?", re.I),
}
SPELLING = str.maketrans("\u2212\uff0d\uff0e\uff0c'\u2019\u00a0\u202f", "--.,    ", "$€£¥%")
# Most cells are one of these, which need none of the above.
PLAIN = {"point": re.compile(r"-?[0-9]{1,20}(\.[0-9]+)?"), "comma": re.compile(r"-?[0-9]{1,20}")}
LETTER = re.compile(r"[a-df-zA-DF-Z]")


def lines():
    with open(rows_file, encoding="utf-8") as f:
        yield from (line for line in f if line.startswith("  {"))


def rows():
    decode = json.JSONDecoder().raw_decode
    return (decode(line, 2)[0] for line in lines())


def number(text, mark):
    """Returns the value of a text such as 1,234.50, (12) or 3,50- €, or None."""
    if PLAIN[mark].fullmatch(text):
        return float(text)
    if not text or LETTER.search(text):
        return None

    text = text.translate(SPELLING).strip()
    negative = text.startswith("-") or text.endswith("-") or text[:1] + text[-1:] == "()"
    digits = re.sub(r"^\((.*)\)$|^[-+](.*)|(.*)-$", r"\1\2\3", text).strip()
    if not DIGITS[mark].fullmatch(digits):
        return None

    group = "," if mark == "point" else "."
    try:
        value = float(digits.replace(" ", "").replace(group, "").replace(",", "."))
    except ValueError:
        return None
    if not math.isfinite(value):
        return None
    return -value if negative else value


def decimal_marks():
    """Returns the mark of each column, judged by its own values, or else by those of the others."""
    seen, doubtful = {}, {}
    for row in rows():
        for name, text in row.items():
            marks = seen.setdefault(name, set())
            if text.isdecimal() or LETTER.search(text):  # the mark makes no difference
                continue
            point, comma = number(text, "point"), number(text, "comma")
            if (point is None) != (comma is None):
                marks.add("comma" if point is None else "point")
            elif point != comma:
                doubtful.setdefault(name, text)

    with open(table, "rb") as f:
        start = f.read(65536)
    semicolons = 2 * start.count(b";") >= max(1, start.count(b"\n"))
    everywhere = set().union(*seen.values())
    for name, marks in seen.items():
        text = doubtful.get(name, "")
        marks = marks or everywhere
        if len(seen[name]) > 1:
            reject(f"column {name!r} has both decimal points and decimal commas; correct the file")
        if len(marks) == 1:
            seen[name] = min(marks)
        elif not text or ("," in text) == semicolons:  # the usual mark with this separator
            seen[name] = "comma" if semicolons else "point"
        else:
            reject(f"{text!r} in column {name!r} may have decimals or thousands; "
                   "set the parameter Decimal to point or comma")
    return seen


def reject(reason):
    print(reason)
    sys.exit(65)


def is_total(row, values, columns, last):
    """Reports whether a row is labeled as a total, or is the last and has the sums of the others."""
    labels = [text.strip(" :") for name, text in row.items() if values[name] is None and text.strip()]
    if labels and TOTAL.fullmatch(labels[0]):
        return True
    if not last and not (labels and TOTAL.match(labels[0])):
        return False

    sums = [
        name in columns and columns[name]["count"] > 1 and value != 0
        and math.isclose(value, columns[name]["mean"] * columns[name]["count"], rel_tol=1e-6)
        for name, value in values.items() if value is not None
    ]
    if labels and TOTAL.match(labels[0]):
        return any(sums)
    return last and any(sums) and all(sums) and not next(iter(row.values())).strip()


marks = decimal_marks() if decimal == "detect" else {}
count = sum(1 for _ in lines())
columns, unread = {}, {}
for i, row in enumerate(rows(), 1):
    values = {name: number(text, marks.get(name, decimal)) for name, text in row.items()}
    if any(v is not None for v in values.values()) and is_total(row, values, columns, i == count):
        print(f"row {i} is a total, and is left out")
        continue

    for name, value in values.items():
        if value is not None:
            c = columns.setdefault(name, {"count": 0, "min": value, "mean": 0.0, "max": value})
            c["count"] += 1
            c["mean"] += (value - c["mean"]) / c["count"]
            c["min"], c["max"] = min(c["min"], value), max(c["max"], value)
        elif row[name].strip().lower() not in MISSING:
            unread.setdefault(name, [0, row[name]])[0] += 1

for name, (n, example) in unread.items():
    if name in columns:
        columns[name]["unread"] = n
        print(f"column {name!a}: {n} of its values are not numbers, such as {example!a}")
    else:
        print(f"column {name!a} is left out, because it has no numbers, but values such as {example!a}")

with open(result, "w", encoding="utf-8") as f:
    json.dump(columns, f, indent=2, ensure_ascii=False)
