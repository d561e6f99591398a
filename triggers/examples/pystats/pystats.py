"""Writes the count, minimum, mean and maximum of each numeric column of a CSV file as JSON.

Usage: python3 pystats.py TABLE RESULT
"""

import csv
import json
import math
import sys

table, result = sys.argv[1:]
columns = {}
with open(table, newline="", encoding="utf-8-sig", errors="replace") as f:
    delimiter = max(",;\t", key=f.readline().count)
    f.seek(0)
    for row in csv.DictReader(f, delimiter=delimiter):
        for name, text in row.items():
            try:
                # Tables with semicolons usually have decimal commas.
                value = float(text.replace(",", ".") if delimiter == ";" else text)
            except (AttributeError, TypeError, ValueError):
                continue
            if math.isfinite(value):
                c = columns.setdefault(name, {"count": 0, "min": value, "mean": 0.0, "max": value})
                c["count"] += 1
                c["mean"] += (value - c["mean"]) / c["count"]
                c["min"], c["max"] = min(c["min"], value), max(c["max"], value)

with open(result, "w", encoding="utf-8") as f:
    json.dump(columns, f, indent=2, ensure_ascii=False)
