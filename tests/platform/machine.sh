# tests/platform/machine.sh: makes the root file system $root stand in for a user's machine. Sourced after lib.sh, not run.
# shellcheck shell=bash disable=SC2154 # the caller sets root

mapfile -t machine_variables < <(env | grep -iE '^((https?|no)_proxy|pip_index_url|npm_config_registry)=')
# Node reads the system's authorities only on request, and the way to the registries may need one of them.
machine_variables+=(NODE_USE_SYSTEM_CA=1 SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt)

# machine_create SUITE: replaces the root with a minimal Debian.
machine_create() {
    local minimal
    minimal=$(debian_root "$1")
    rm -rf --one-file-system "$root"
    cp -a "$minimal" "$root"
    # Debian's installer and images add this suite, and Debian 12 has Clang 22 only there.
    echo "deb $(debian_mirror Debian-Security) $1-security main" >>"$root/etc/apt/sources.list"
}

# Gives the root this machine's way to the package registries, and a clone as /dunlin, with the uncommitted changes.
machine_prepare() {
    local file
    printf '127.0.0.1 localhost %s\n::1 localhost\n' "$(uname -n)" >"$root/etc/hosts"
    for file in /etc/resolv.conf /etc/pip.conf /etc/npmrc /usr/local/share/ca-certificates; do
        [[ ! -e $file ]] || cp -rL --parents "$file" "$root"
    done
    apt-config dump | { grep -iE '^Acquire::https?::Proxy' || true; } >"$root/etc/apt/apt.conf.d/proxy"

    rm -rf --one-file-system "$root/dunlin"
    git clone -q --no-hardlinks . "$root/dunlin"
    git diff --binary HEAD | git -C "$root/dunlin" apply --allow-empty
    git ls-files -z --others --exclude-standard | tar -c --null -T - | tar -x -C "$root/dunlin"
}

# inside USER COMMAND...: with pivot_root, since a process in a chroot may not make user namespaces.
inside() {
    local home=/root path=/usr/sbin:/usr/bin
    [[ $1 == root ]] || home=/home/$1 path=/usr/bin
    # shellcheck disable=SC2016 # expanded by the inner shell
    unshare --mount --pid --fork --kill-child sh -ec '
        mount --bind "$1" "$1"
        cd "$1"
        shift
        mount -t proc proc proc
        mount --rbind /dev dev
        mount --rbind /sys sys
        pivot_root . mnt
        umount -l /mnt
        "$@"; exit' sh "$root" \
        setpriv --reuid "$1" --regid "$1" --init-groups \
        env -i -C /dunlin HOME="$home" PATH="$path" LANG=C.UTF-8 "${machine_variables[@]}" "${@:2}" </dev/null
}

# For a shell inside the root: runs the quickstart, publishes a message, and stops the peers.
quickstart() {
    rm -f /tmp/quickstart.log
    scripts/quickstart >/tmp/quickstart.log 2>&1 &
    until grep -sqx ready /tmp/quickstart.log; do
        kill -0 $! || return
        sleep 0.2
    done
    build/release/dunlin pub news '"hello"' && kill $! && wait $!
}
