#!/bin/bash
# MinIO on one drive.

# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"
need minio curl
[[ ${1:-}:$# == s3:3 ]] || die "MinIO has no mount; give it to --s3-peer"

start_minio "$2:9000" "$3"
ready "$3" "$2:9000"
