// x/tools must have the version that apidiff uses, whose format it reads.
module unalias

go 1.26.0

require golang.org/x/tools v0.54.0
