#!/bin/bash
# JuiceFS, with its metadata in Redis and one copy of its data in MinIO.

# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"
need juicefs redis-server minio curl
address=${2:-}
metadata=redis://:$secret_key@$address:6379/1

case ${1:-}:$# in
serve:3)
  # Redis syncs its log once a second.
  start redis-server --bind "$address" --requirepass "$secret_key" --dir "$3" \
    --appendonly yes --save ""
  start_minio "$address:9000" "$3"
  await juicefs format --no-agent --storage minio --bucket "http://$address:9000/bench" \
    --access-key "$access_key" --secret-key "$secret_key" "$metadata" bench
  ready "$3"
  ;;
mount:4)
  exec juicefs mount --no-usage-report --no-agent --no-syslog --cache-dir "$3" "$metadata" "$4"
  ;;
*) die "call it with serve ADDRESS DIR, or with mount ADDRESS CACHE MOUNTPOINT" ;;
esac
