#!/bin/bash
# SeaweedFS: a master, a volume server and a filer in one process, with one copy of the data.

# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"
need weed curl
address=${2:-}

# weed names sockets in /tmp after its ports, so that two servers with the same ports mix their
# data. The ports therefore depend on the address. Those of gRPC are 10,000 higher.
read -r sum _ < <(cksum <<<"$address")
master=$((20000 + sum % 600 * 4))
volume=$((master + 1)) filer=$((master + 2)) s3=$((master + 3))

remove_sockets() {
  local port
  for port in $master $volume $filer $s3; do
    rm -f /tmp/seaweedfs-*-"$port".sock /tmp/seaweedfs-*-grpc-$((port + 10000)).sock
  done
}

# serve DIR [FLAG...]. The default of 8 volumes is too few for a bucket, which takes 7 of its own.
serve() {
  trap remove_sockets EXIT
  start weed -logtostderr server -ip="$address" -dir="$1" -master.telemetry=false \
    -master.port=$master -volume.port=$volume -filer -filer.port=$filer \
    -volume.max=30 -master.volumeSizeLimitMB=1024 "${@:2}"
  # The first upload makes the volumes.
  await curl -sf -m 20 -F "file=@$0" "http://$address:$filer/first-upload"
}

case ${1:-}:$# in
serve:3)
  serve "$3"
  ready "$3"
  ;;
mount:4)
  exec weed -logtostderr mount -filer="$address:$filer" -cacheDir="$3" -dir="$4" \
    -localSocket="$3/mount.sock"
  ;;
s3:3)
  export AWS_ACCESS_KEY_ID=$access_key AWS_SECRET_ACCESS_KEY=$secret_key
  serve "$3" -s3 -s3.port=$s3 -s3.port.iceberg=0
  await curl -s -m 20 "http://$address:$s3"
  ready "$3" "$address:$s3"
  ;;
*) die "call it with serve or s3 ADDRESS DIR, or with mount ADDRESS CACHE MOUNTPOINT" ;;
esac
