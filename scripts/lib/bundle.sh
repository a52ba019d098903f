# scripts/lib/bundle.sh: the Debian libraries that the image and the tarball carry, and their licences.
# Sourced, not run, on the Debian system that built the programs.
# shellcheck shell=bash

# bundle_libraries PROGRAM...: prints the path of the dynamic loader and of every library that they load.
bundle_libraries() {
    local needed
    needed=$(ldd "$@") || return 1
    if grep 'not found' <<<"$needed" >&2; then return 1; fi
    # ldd does not list libgcc_s, which lies beside libc: glibc loads it when a thread exits.
    sed -nE 's|^\s+(.* => )?(/\S+) \(0x.*|\2|p' <<<"$needed" | sed -E 's|(.*)/libc\.so.*|&\n\1/libgcc_s.so.1|' | sort -u
}

# bundle_packages FILE...: prints the packages that own these files, and two that every bundle has parts of:
# the certificate authorities, and msgpack-c, whose headers are compiled into the programs.
bundle_packages() {
    local path resolved owners
    local -a paths
    resolved=$(realpath "$@" /usr/include/msgpack.h) || return 1
    mapfile -t paths <<<"$resolved"
    # dpkg knows a file either with /usr in front or without, so it is asked for both and fails for one.
    owners=$(dpkg-query -S "${paths[@]}" "${paths[@]#/usr}" 2>/dev/null || true)
    for path in "${paths[@]}"; do
        [[ $owners != *"${path#/usr}"* ]] || continue
        echo "$path belongs to no Debian package, so its version and licence are unknown." >&2
        return 1
    done
    printf '%s\n' ca-certificates "$owners" | grep -v ^diversion | cut -d: -f1 | sort -u
}

# bundle_licences SHARE PACKAGE...: copies each package's copyright file and our patch, if any, to SHARE/doc, and
# the full texts that these files refer to into SHARE/common-licenses.
bundle_licences() {
    local share=$1 package
    for package in "${@:2}"; do
        install -D -m 644 -t "$share/doc/$package" "/usr/share/doc/$package/copyright"
        [[ ! -e /usr/share/doc/$package/dunlin.patch ]] || cp "/usr/share/doc/$package/dunlin.patch" "$share/doc/$package/"
    done
    cp -R /usr/share/common-licenses "$share/"
}

# bundle_authorities: prints Mozilla's certificate authorities. The machine's own bundle may have private ones too.
bundle_authorities() {
    awk 1 /usr/share/ca-certificates/mozilla/*.crt
}

# bundle_archive DIR NAME...: prints a tar archive of these names in DIR. With SOURCE_DATE_EPOCH, the same files
# make the same archive.
bundle_archive() {
    tar --create --directory "$1" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX \
        --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" "${@:2}"
}
