# scripts/lib/roots.sh: root file systems of Debian's releases, to build and test in. Sourced, not run.
# The cache is shared by all clones on a machine, and it is safe to delete.
# shellcheck shell=bash

CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/dunlin

fail() {
    printf '%s: %s\n' "$0" "$*" >&2
    exit 1
}

# lock NAME: waits until no other clone uses that part of the cache, and holds it until the script ends.
lock() {
    local fd
    mkdir -p "$CACHE"
    exec {fd}>"$CACHE/$1.lock"
    flock "$fd"
}

# debian_mirror [LABEL]: prints the mirror that this machine's apt uses for Debian, or for Debian-Security.
debian_mirror() {
    local mirror
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' "Label: ${1:-Debian}" | sed '/^cdrom:/d' | sed -n 1p)
    mirror=${mirror%/}
    # Debian's cloud images name a file that lists the mirrors.
    [[ $mirror != mirror+file:* ]] || mirror=$(awk '/^http/ { print $1; exit }' "${mirror#mirror+file:}")
    [[ -n $mirror ]] || fail "apt knows no mirror of ${1:-Debian}: add one to apt's sources, and run apt-get update"
    printf '%s\n' "${mirror%/}"
}

# debian_root SUITE: prints the path of a minimal root of that release. Callers copy it and never change it.
debian_root() (
    root=$CACHE/minimal-$1
    lock "minimal-$1"
    if [[ ! -d $root ]]; then
        mirror=$(debian_mirror) || exit
        rm -rf --one-file-system "$root.new"
        # In a mount namespace, so that an interrupted run leaves nothing mounted in the cache.
        unshare --mount debootstrap --variant=minbase "$1" "$root.new" "$mirror" >"$root.log" 2>&1 ||
            fail "debootstrap $1 failed: $(tail -n 5 "$root.log")"
        rm -f "$root.new"/var/cache/apt/archives/*.deb
        # Like the official images, it has no package lists, and apt does not wait for the disk.
        find "$root.new/var/lib/apt/lists" -type f -delete
        echo force-unsafe-io >"$root.new/etc/dpkg/dpkg.cfg.d/unsafe-io"
        mv "$root.new" "$root"
    fi
    printf '%s\n' "$root"
)

# root_prepare ROOT: gives it this machine's way to the network, and a fresh copy of the checkout as /src.
root_prepare() {
    cp -L /etc/resolv.conf "$1/etc/resolv.conf"
    # debootstrap leaves this file to the installer.
    { echo "127.0.0.1 localhost" && cat /etc/hosts; } >"$1/etc/hosts"
    apt-config dump | { grep -iE '^Acquire::https?::Proxy' || true; } >"$1/etc/apt/apt.conf.d/proxy"
    rm -rf "${1:?}/src"
    mkdir -p "$1"/src/.git/{objects,refs} "$1/ccache" "$CACHE/ccache-roots"
    git rev-parse HEAD >"$1/src/.git/HEAD" # this is enough to name the commit for --version
    git ls-files -z --cached --others --exclude-standard |
        tar -c --null --ignore-failed-read -T - | tar -x --no-same-owner -C "$1/src"
}

# "${root_run[@]}" ROOT COMMAND... runs it in /src of a prepared root. It is no function, so that other programs
# can run it.
# shellcheck disable=SC2016,SC2034 # expanded by the inner shell
root_run=(unshare --mount sh -ec '
    ccache=$1 root=$2
    shift 2
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount --bind "$ccache" "$root/ccache"
    exec chroot "$root" env -i -C /src HOME=/root LC_ALL=C.UTF-8 CCACHE_DIR=/ccache \
        ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} \
        PATH=/src/build/release:/opt/toolchain/bin:/usr/sbin:/usr/bin "$@"' sh "$CACHE/ccache-roots")

# root_build_bundles DIR: makes DIR with deploy/release/bundles on Debian 13. The root stays as $CACHE/bundles.
root_build_bundles() (
    root=$CACHE/bundles
    lock bundles
    # An interrupted apt-get may have left the root broken.
    if [[ ! -e $root/complete ]]; then
        minimal=$(debian_root trixie)
        security=$(debian_mirror Debian-Security)
        rm -rf --one-file-system "$root"
        cp -a "$minimal" "$root"
        # The mirror may need TLS before the root has any authority.
        install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/apt/host-authorities.crt"
        echo 'Acquire::https::CaInfo "/etc/apt/host-authorities.crt";' >"$root/etc/apt/apt.conf.d/authorities"
        echo "deb $security trixie-security main" >>"$root/etc/apt/sources.list"
    fi
    rm -f "$root/complete"
    root_prepare "$root"
    # This runs outside the root, which must not learn this machine's private authorities: the image gets its list.
    scripts/toolchain --prefix "$root/opt/toolchain" gcc cmake python 2>"$root.log" ||
        fail "scripts/toolchain failed: $(tail -n 40 "$root.log")"
    echo "Building on Debian 13, which takes some minutes. The log is $root.log" >&2
    "${root_run[@]}" "$root" deploy/release/bundles /src/build/bundles >"$root.log" 2>&1 </dev/null ||
        fail "the build on Debian 13 failed: $(tail -n 40 "$root.log")"
    touch "$root/complete"
    mv "$root/src/build/bundles" "$1"
)
