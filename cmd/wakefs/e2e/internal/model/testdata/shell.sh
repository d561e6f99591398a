# Starts a node, and defines the commands in which the model prints its steps. Read it with bash, as
# root, in the root of the project and after `make build`. The node ends with the shell.
# $M1 and $M2 are the mounts, $W is the bucket, and $T has everything.

MODEL=$PWD/cmd/wakefs/e2e/internal/model/testdata
BIN=${WAKEFS_BIN:-$PWD/bin/wakefs}
T=$(mktemp -d)
chmod 755 "$T"
M1=$T/m1 M2=$T/m2 W=world
S3=${S3_ADDR:-127.0.0.1:19000} WEB=${WEB_ADDR:-127.0.0.1:17480}
SCRIPT='package main; import "github.com/wakefs/wakefs/triggers/wake"; '
SCRIPT+='func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile(e.Path+".ran", nil) } '
SCRIPT+="//wake:on arrive /code/$W/go"
declare -A IDS=([root]=0:0 [ada]=1001:2000 [bob]=1002:1002:2000 [eve]=1003:1003) KEY
export WAKEFS_DATA=$T/data

wakefs() { "$BIN" "$@"; }

# as USER DIR LINE
as() {
  local uid gid groups
  IFS=: read -r uid gid groups <<<"${IDS[$1]}"
  (cd "$2" && umask 022 && setpriv --reuid "$uid" --regid "$gid" --groups "${groups:-$gid}" sh -c "$3")
}

# on 1|2 USER LINE runs a line in the bucket, on a mount.
on() { OTHER=$T/m$((3 - $1))/$W as "$2" "$T/m$1/$W" "$3"; }

at_root() { W=$W SCRIPT=$SCRIPT as "$1" "$M1" "$2"; }

url_path() { local p=${1// /%20}; echo "${p//+/%2B}"; }

# s3 USER METHOD BUCKET/KEY [QUERY [ARGUMENTS OF CURL]]. A PUT sends its input.
s3() {
  local body=()
  if [ "$2" = PUT ]; then
    cat >"$T/body"
    body=(-T "$T/body")
  fi
  curl -sSi -X "$2" "http://$S3/$(url_path "$3")${4:+?$4}" "${body[@]}" "${@:5}" -u "${KEY[$1]}" \
    --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD
  echo
}

# s3_begin USER BUCKET/KEY sends its input as the only part of an upload.
s3_begin() {
  s3 "$1" POST "$2" uploads= | sed -n 's/.*<UploadId>\([^<]*\)<.*/\1/p' >"$T/upload"
  s3 "$1" PUT "$2" "partNumber=1&uploadId=$(cat "$T/upload")" | tee "$T/part"
}

s3_complete() {
  local etag
  etag=$(sed -n 's/^etag: \(".*"\).*/\1/Ip' "$T/part")
  s3 "$1" POST "$2" "uploadId=$(cat "$T/upload")" --data-binary \
    "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>$etag</ETag></Part></CompleteMultipartUpload>"
}

# console USER PATH [ARGUMENTS OF CURL] prints the status, and keeps the page in $T/page.
console() {
  curl -sS -b "$T/cookie-$1" -o "$T/page" -w "%{http_code} $2\n" "http://$WEB$(url_path "$2")" "${@:3}"
}

# call USER VERB PATH [ARGUMENT] asks the user's function; see agent.go.
call() {
  local name=$W.$(date +%s%N)
  printf '%s\n' "$2" "$3" "${4-}" >"$M1/requests/$1/$name"
  until cat "$M1/replies/$name" 2>/dev/null; do sleep 0.1; done
  wakefs function wait "$1"
}

# confine USER READ WRITE saves the function $W-USER, which may use only these folders.
confine() {
  mkdir -p "$M1/requests/$W-$1"
  printf 'Read: %s\nWrite: %s\n' "$2" "$3" | as "$1" "$M1/triggers" "cat >$W-$1.params"
  cat "$MODEL/agent.go" "$MODEL/confined.txt" | sed "s/USER/$W-$1/" | as "$1" "$M1/triggers" "cat >$W-$1.go"
  wakefs function wait
}

# read_past 1|2|console|function USER FOLDER prints what the user can read there.
read_past() {
  local p
  sleep 3
  (cd "$M1" && find "$3" ! -type l) | while read -r p; do
    case $1 in
    console) console "$2" "/download/$p" ;;
    function) call "$2" read "/$p" | sed -n "1s|\$| $p|p" ;;
    *) P=$p as "$2" "$T/m$1" 'true 2>/dev/null <"$P" && echo "reads $P"' ;;
    esac
  done
}

# whose_code wakes ada's script, and shows whom it has run as.
whose_code() {
  wakefs function wait
  echo >"$M1/code/$W/go"
  wakefs function wait
  ls -ln "$M1/code/$W"
  rm -rf "$M1/triggers/$W" "$M1/code/$W"
}

# open_office adds the people of an office, whose folder is $O.
O=/office-$W
open_office() {
  local person id=10000
  mkdir "$M1$O"
  for person in ann ben cat dan; do
    IDS[$person]=$id:$id
    id=$((id + 1))
    mkdir "$M1/requests/$person"
    echo "//wake:on arrive /office-*/**/*.USER" | cat "$MODEL/agent.go" - | sed "s/USER/$person/" |
      as "$person" "$M1/triggers" "cat >$person.go"
  done
  set_teams ann red
  set_teams ben red blue
  set_teams cat blue
  set_teams dan
  wakefs user set ann --home "$O/ann"
  wakefs user set ben --home "$O/ben"
}

# set_teams PERSON [TEAM…] also adds a person who has no account.
set_teams() {
  local team flags=()
  for team in "${@:2}"; do flags+=(--group "$team"); done
  wakefs user set "$1" "${flags[@]:---group=}" 2>/dev/null ||
    curl -sS -c "$T/cookie-$1" -d password=correct+horse -d again=correct+horse \
      "$(wakefs user add "$1" --uid "${IDS[$1]}" --home '' "${flags[@]}" | tail -n 1)"
}

start() {
  local log=$T/log-$1
  "$BIN" "$@" >"$log" 2>&1 &
  PIDS="$! ${PIDS-}"
  until grep -qsx ready "$log"; do
    kill -0 $! || { cat "$log"; return 1; }
    sleep 0.1
  done
}

finish() {
  local pid
  cd /
  for pid in $PIDS; do
    kill "$pid"
    wait "$pid"
  done
  chattr -i "$M1" "$M2" 2>/dev/null
  rm -rf --one-file-system "$T"
}

trap finish EXIT
mkdir "$M1" "$M2"
start up --mount "$M1" --allow-run sh --s3 "$S3" --web "$WEB" || return
start mount "$T/data" "$M2" || return
install -d -m 1777 "$M1"/{triggers,flush,events,replies,code}
install -d -m 777 "$M1/$W"
cp "$MODEL/watcher.go" "$M1/triggers/"
for user in "${!IDS[@]}"; do
  mkdir -p "$M1/requests/$user"
  echo '//wake:publish /' | cat "$MODEL/agent.go" - | sed "s/USER/$user/" | as "$user" "$M1/triggers" "cat >$user.go"
  mkdir -p "$M1/requests/$user-discreet"
  sed "s/USER/$user-discreet/" "$MODEL/agent.go" | as "$user" "$M1/triggers" "cat >$user-discreet.go"
  KEY[$user]=$(
    eval "$(wakefs s3 key add "$user" --user "${IDS[$user]}" --all-buckets --bucket triggers 2>/dev/null)"
    echo "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY"
  )
  curl -sS -c "$T/cookie-$user" "http://$WEB/login" -d "key=${KEY[$user]%%:*}" \
    --data-urlencode "secret=${KEY[$user]#*:}"
done
for user in ada bob; do
  curl -sS -c "$T/cookie-$user" -d password=correct+horse -d again=correct+horse \
    "$(wakefs user add "$user" --uid "${IDS[$user]}" --home '' | tail -n 1)"
done
wakefs function wait
MARK=$(date -u +%FT%T.%NZ)
