# scripts/lib/go.sh: gets a Go that can build the rivals. Sourced after packages.sh, not run.
# Why: they need a newer Go than any Debian has. From version 1.21 on, Go fetches the toolchain that a
# module asks for, but Debian 12 has 1.19. So its backports supply the first step.
# shellcheck shell=bash

go_fetches_toolchains() {
    [[ $(go env GOVERSION 2>/dev/null) =~ ^go1\.([0-9]+) ]] && ((BASH_REMATCH[1] >= 21))
}

# go_unpack DIR: unpacks Debian's newest Go into DIR. In a subshell, for the directory.
go_unpack() (
    set -e
    . "$(dirname "${BASH_SOURCE[0]}")/archive.sh"
    mkdir -p "$1/apt"
    cd "$1/apt"
    archive_open deb -backports
    package=$(archive apt-cache pkgnames golang-1. | grep -E '^golang-1\.[0-9]+-go$' | sort -V | tail -n 1)
    archive apt-get download "$package" "${package%-go}-src"
    for file in *.deb; do dpkg-deb -x "$file" ..; done
    cd ..
    rm -rf apt
    ln -sfn usr/lib/go-1.*/bin bin
)

# go_ensure DIR: puts such a Go on the PATH, from DIR if the machine has none.
go_ensure() {
    go_fetches_toolchains && return 0
    [[ -x $1/bin/go ]] || go_unpack "$1" >&2
    export PATH=$1/bin:$PATH GOTOOLCHAIN=auto
    unset GOROOT
    go_fetches_toolchains || packages_die "Found no Go 1.21 or later in Debian's backports; install one and run again."
}
