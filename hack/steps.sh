# shellcheck shell=bash
# steps.sh: one line for each step of a script, with the time it took. Sourced, never run.
#
#   step "apply the samples" kubectl apply -k config/samples
#
# The line appears when the step ends. While it runs, another one says so every few seconds; a terminal shows it in place. With
# reports=no before it a step keeps quiet: its own steps report. A step that fails ends the script.

if [ -t 2 ]; then running='\r\033[K%6s s  %s ...'; ended='\r\033[K'; else running='%6s s  %s ...\n'; ended=; fi
reports=yes

step() { # step NAME COMMAND...: the command may be a function; its own output passes through
  local title=$1 started now status=0 reporter=; shift
  started=$(date +%s%N)
  [ -n "$ended" ] && printf "$running" 0 "$title" >&2
  if [ "$reports" = yes ]; then report "$title" & reporter=$!; fi
  # A function's set -e is void inside "||" and "if", so the step runs in a subshell of its own whose status is read after it.
  set +e; (set -e; "$@"); status=$?; set -e
  # KILL, since a reporter that gets TERM just after the fork would run the script's EXIT trap.
  [ -z "$reporter" ] || { kill -KILL "$reporter"; wait "$reporter"; } 2>/dev/null || true
  now=$(date +%s%N)
  if [ "$status" = 0 ]; then
    printf "$ended%6s s  %s\n" "$(seconds $((now - started)))" "$title" >&2
  else
    printf "$ended%6s s  %s: exit status %s\n" "$(seconds $((now - started)))" "$title" "$status" >&2
    exit "$status"
  fi
}
# report NAME: say every few seconds that a step runs, until it is killed or the script has gone. To read from a pipe without a writer is
# to wait without a process of its own, which would outlive this one.
report() {
  local silence status began=$SECONDS
  exec {silence}<> <(:)
  while true; do
    status=0; read -rt 5 -u "$silence" || status=$?
    [ "$status" -gt 128 ] && kill -0 $$ 2>/dev/null || return 0
    printf "$running" $((SECONDS - began)) "$1" >&2
  done
}
seconds() { printf '%d.%d' $(($1 / 1000000000)) $(($1 / 100000000 % 10)); }

# packages COMMAND-OR-FILE=PACKAGE...: install the Debian packages whose command or file is missing.
packages() {
  local pair missing=()
  for pair; do command -v "${pair%%=*}" >/dev/null || [ -e "${pair%%=*}" ] || missing+=("${pair#*=}"); done
  [ ${#missing[@]} = 0 ] && return
  [ "$(id -u)" = 0 ] || { echo "missing: ${missing[*]} (run as root, or install them)" >&2; return 1; }
  echo "installing ${missing[*]}" >&2
  (
    flock 9   # steps that run side by side take turns
    apt-get update -qq 9>&-
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null 9>&-
  ) 9>/run/lock/turnstone-packages
}

# node_modules DIRECTORY [NPM-FLAG...]: install the packages of a lock file, unless they were installed since it changed.
node_modules() {
  packages node=nodejs npm=npm
  [ "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ] || npm ci --prefix "$@" --no-audit --no-fund --loglevel=error
}
