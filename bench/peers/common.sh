# shellcheck shell=bash
# What the scripts of the peers share. ../README.md says how the benchmark calls them.

set -eu
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
export AWS_EC2_METADATA_DISABLED=true

# The keys protect nothing but a benchmark's files. Garage prescribes their form.
access_key=GK0123456789abcdef01234567
secret_key=0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef

die() {
  echo "${0##*/}: $*" >&2
  exit 1
}

# need PROGRAM...
need() {
  local program
  for program; do
    command -v "$program" >/dev/null ||
      die "$program is not on PATH; install it as bench/README.md says under Peers"
  done
}

# start COMMAND... runs a server in the background.
servers=()
start() {
  "$@" &
  servers+=($!)
}

# await COMMAND... repeats a command until it succeeds. The benchmark limits the time.
await() {
  local pid
  until "$@"; do
    for pid in "${servers[@]}"; do
      kill -0 "$pid" 2>/dev/null || die "a server has ended; its reason is above"
    done
    sleep 0.5
  done
}

# ready DIR [HOST:PORT] announces the servers, and waits for them. The address is that of S3.
ready() {
  echo "${2:+http://$access_key:$secret_key@$2/bench}" >"$1/ready.new"
  mv "$1/ready.new" "$1/ready"
  wait
}

# start_minio HOST:PORT DIR
start_minio() {
  start env HOME="$2" MINIO_ROOT_USER="$access_key" MINIO_ROOT_PASSWORD="$secret_key" \
    MINIO_UPDATE=off MINIO_CALLHOME_ENABLE=off MINIO_BROWSER=off \
    minio server --address "$1" "$2/minio"
  await curl -sf -m 20 "http://$1/minio/health/cluster"
}
