# tests/platform/lib.sh: what the platform tests share. Sourced, not run.
# shellcheck shell=bash

. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/roots.sh"
# shellcheck source=scripts/lib/toolchain.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/toolchain.sh"

skip() {
    printf '%s: skipped: %s\n' "$0" "$*" >&2
    exit 77
}

# need COMMAND...: skips the test unless all of them are installed.
need() {
    local command
    for command in "$@"; do
        command -v "$command" >/dev/null || skip "$command is not installed (scripts/test --full installs it)"
    done
}

need_root() {
    [[ $(id -u) -eq 0 ]] || skip "it needs root, for chroot and namespaces"
    unshare --mount --net --pid --fork true || skip "this machine allows no namespaces"
}

# fingerprint WORD...: a short hash, to notice that a cached root was made from other packages.
fingerprint() {
    printf '%s\n' "$@" | sha256sum | cut -c1-16
}

# no_warnings LOG: users' builds have no -Werror, so the tests look for warnings themselves.
no_warnings() {
    ! grep -A5 ': warning: ' "$1" >&2 || fail "the compiler warned (above)"
}

# isolated COMMAND...: runs it with its own network, mounts and processes. None of them outlasts it.
isolated() {
    unshare --net --pid --fork --kill-child --mount-proc sh -ec 'ip link set lo up; "$@"' sh "$@"
}
