# scripts/lib/passed.sh: decides for which runs a pass that tests/harness/resumable has recorded is valid. Sourced, not run.
# shellcheck shell=bash

# Prints git's hash of the files as they are now, with uncommitted changes and new files.
passed_tree() (
    temp=$(mktemp -d)
    trap 'rm -rf "$temp"' EXIT
    export GIT_INDEX_FILE=$temp/index
    git read-tree HEAD && git add --all && git write-tree
)

# Prints a hash that changes with every edit, even one that is undone: a build or a test may have read it meanwhile.
passed_stamp() {
    git ls-files -z --cached --others --exclude-standard | LC_ALL=C sort -z |
        { xargs -0 stat -c '%n %a %s %.9Y' -- 2>/dev/null || true; } | sha256sum
}

# passed_settings NAME COMMAND...: prints a hash of what decides a result besides the tree. The variables hold the
# sizes and the build directory, and so the preset. Root runs parts that other users skip.
passed_settings() {
    {
        printf '%s\0' "$EUID" "$@"
        env | grep -E '^(DUN_\w+|[A-Z]+SAN_OPTIONS)=' | LC_ALL=C sort || true
        grep -sE '^(DUN_|CMAKE_(BUILD_TYPE|C_|EXE_LINKER))' "${DUN_BIN:-}/CMakeCache.txt" | sed 's/:[A-Z]*=/=/' || true
    } | sha256sum | cut -c -16
}

# From now on, tests/harness/resumable records passes. Call it in the repository's root, before anything is built.
passed_begin() {
    local stamp tree
    if [[ -e .git ]] && stamp=$(passed_stamp) && tree=$(passed_tree); then
        export DUN_PASSED=$PWD/build/passed/$tree DUN_PASSED_STAMP=$stamp
        mkdir -p "$DUN_PASSED"
        echo "What has passed with these files does not run again. To run everything, remove build/passed."
    else
        echo "git cannot read this checkout, so an interrupted run will start from the beginning."
    fi
}
