#!/usr/bin/env python
"""mean.py IN OUT writes the means of a table's columns, which two processes compute."""
import multiprocessing
import os
import sys

import numpy

table = numpy.loadtxt(sys.argv[1], delimiter=",")
with multiprocessing.Pool(2) as pool, open(sys.argv[2], "w") as out:
    print(*pool.map(numpy.mean, table.T), numpy.linalg.matrix_rank(table), file=out)
    print(sys.prefix, os.environ["CONDA_DEFAULT_ENV"], file=out)
