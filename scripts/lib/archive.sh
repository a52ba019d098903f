# scripts/lib/archive.sh: downloads from parts of Debian's archive that the machine's sources do not list.
# The package lists are kept in the working directory, so this needs no root and changes nothing else. Sourced, not run.
# shellcheck shell=bash

# archive apt-get|apt-cache ARGUMENT...: runs it with the lists of archive_open.
archive() {
    "$1" -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists" \
        -o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)" "${@:2}"
}

# archive_open deb|deb-src [SUFFIX]: fetches the lists of this release from the machine's mirror, and those of
# the suite with this suffix, such as -backports.
archive_open() {
    local release mirror
    release=$(. /etc/os-release && printf '%s' "$VERSION_CODENAME")
    # shellcheck disable=SC2016 # apt-get expands it
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' "Release: $release" | sed -n 1p)
    mkdir -p lists/partial
    printf '%s %s %s main\n' "$1" "$mirror" "$release" ${2:+"$1" "$mirror" "$release$2"} >sources.list
    archive apt-get update
}
