#!/bin/bash
# Garage on one node, with one copy of the data. By default it syncs neither data nor metadata.

# shellcheck source-path=SCRIPTDIR source=common.sh
source "$(dirname "$0")/common.sh"
need garage
[[ ${1:-}:$# == s3:3 ]] || die "Garage has no mount; give it to --s3-peer"

export GARAGE_CONFIG_FILE=$3/garage.toml
cat >"$GARAGE_CONFIG_FILE" <<EOF
metadata_dir = "$3/meta"
data_dir = "$3/data"
replication_factor = 1
rpc_bind_addr = "$2:3901"
rpc_public_addr = "$2:3901"
rpc_secret = "$secret_key"

[s3_api]
s3_region = "us-east-1"
api_bind_addr = "$2:3900"
EOF

# By default it logs each request.
start env RUST_LOG=warn garage server
await garage status

node=$(garage node id --quiet)
garage layout assign --zone bench --capacity 100G "${node%@*}"
garage layout apply --version 1
garage key import --yes "$access_key" "$secret_key"
garage bucket create bench
garage bucket allow --read --write --owner --key "$access_key" bench
ready "$3" "$2:3900"
