# scripts/lib/probe.sh: on a system without apt, looks for what Dunlin uses of each Debian package. Sourced, not run.
# Each probe prints a line for everything that it misses.
# shellcheck shell=bash

probe_programs() {
    local program
    for program in "$@"; do
        PATH=$PATH:/usr/sbin:/sbin:build/tools type -P "$program" >/dev/null || echo "the program $program"
    done
}

probe_python() { # PYTHON MODULE
    "$1" -c "import $2" 2>/dev/null || echo "the module $2 for $1"
}

# The two probes for libraries also search CMAKE_PREFIX_PATH, as the build does. Without their tool they print nothing.
probe_pkg_config() {
    local prefix path=${PKG_CONFIG_PATH:-} IFS=:
    for prefix in ${CMAKE_PREFIX_PATH:-}; do
        path+=$(printf ':%s/pkgconfig' "$prefix"/{lib,lib64,"lib/$HOSTTYPE-linux-gnu",share})
    done
    type -P pkg-config >/dev/null || return 0
    PKG_CONFIG_PATH=$path pkg-config --exists "$1" || echo "the library $1, with its headers"
}

probe_header() { # LIBRARY HEADER
    local prefixes=${CMAKE_PREFIX_PATH:-/usr/local}
    [[ -z $(probe_package libc6-dev) ]] || return 0
    CPATH=${prefixes//://include:}/include${CPATH:+:$CPATH} ${CC:-cc} -E - <<<"#include <$2>" &>/dev/null ||
        echo "the library $1, with its headers"
}

probe_package() {
    case $1 in
    ca-certificates | ccache | git) ;; # the build works without them
    binutils) probe_programs ar readelf strip ;;
    libc6-dev) ${CC:-cc} -E - <<<'#include <stdio.h>' &>/dev/null || echo "the headers of glibc" ;;
    libcmocka-dev) probe_pkg_config cmocka ;;
    libcurl4-openssl-dev) probe_pkg_config 'libcurl >= 7.88' ;;
    libhttp-parser-dev | libllhttp-dev)
        [[ -z $(probe_pkg_config 'libllhttp >= 9.2') ]] || probe_header 'llhttp >= 9.2 or http-parser' http_parser.h
        ;;
    libmosquitto-dev) probe_pkg_config libmosquitto ;;
    libmsgpack-dev) probe_header msgpack-c msgpack.h ;;
    libnginx-mod-stream) [[ -e /usr/share/nginx/modules/ngx_stream_module.so ]] || echo "the stream module of nginx" ;;
    libnng-dev) probe_header NNG nng/nng.h ;;
    librdkafka-dev) grep -sqx DUN_KAFKA:BOOL=OFF build/release/CMakeCache.txt || probe_pkg_config rdkafka ;;
    libsodium-dev) probe_pkg_config libsodium ;;
    libssl-dev) probe_pkg_config 'openssl >= 3' ;;
    libunistring-dev) probe_header libunistring unistr.h ;;
    libuv1-dev) probe_pkg_config libuv ;;
    libxxhash-dev) probe_pkg_config 'libxxhash >= 0.8' ;;
    libyaml-dev) probe_pkg_config yaml-0.1 ;;
    zlib1g-dev) probe_pkg_config zlib ;;
    libclang-rt-22-dev) [[ -d $(clang-22 --print-resource-dir 2>&1)/lib ]] || echo "the sanitizer runtimes of clang" ;;
    python3-django) probe_python /usr/bin/python3 django ;;
    python3-paho-mqtt) probe_python /usr/bin/python3 paho.mqtt ;;
    python3-venv) probe_python python3 ensurepip ;;
    php-curl) php --ri curl &>/dev/null || echo "the extension curl for PHP" ;;
    bash-completion) [[ -d /usr/share/bash-completion ]] || echo "the folder /usr/share/bash-completion" ;;
    debian-archive-keyring) [[ -e /usr/share/keyrings/$1.gpg ]] || echo "the file /usr/share/keyrings/$1.gpg" ;;
    dnsmasq-base | ninja-build | php-cli | uwsgi-*) probe_programs "${1%%-*}" ;;
    dpkg-dev) probe_programs dpkg-shlibdeps ;;
    binutils-aarch64-linux-gnu) probe_programs aarch64-linux-gnu-ld ;;
    iproute2) probe_programs ip ss tc ;;
    mosquitto-clients) probe_programs mosquitto_pub mosquitto_sub ;;
    netcat-openbsd) probe_programs nc ;;
    nftables) probe_programs nft ;;
    p11-kit) probe_programs trust ;;
    procps) probe_programs pgrep ps ;;
    prometheus) probe_programs prometheus promtool ;;
    protobuf-compiler) probe_programs protoc ;;
    qemu-system-x86) probe_programs qemu-system-x86_64 ;;
    qemu-user) probe_programs qemu-aarch64 ;;
    ssh) probe_programs ssh sshd ;;
    systemd) probe_programs systemd-analyze ;;
    systemd-container) probe_programs systemd-nspawn ;;
    user-mode-linux) probe_programs linux.uml ;;
    util-linux) probe_programs flock nsenter setpriv unshare ;;
    *) probe_programs "$1" ;;
    esac
}

# probe_packages PACKAGE...: fails, and lists what is missing, unless the system has it all.
probe_packages() {
    local package missing
    missing=$(for package in "$@"; do probe_package "$package" | sed "s/.*/  & (in Debian: $package)/"; done | sort -u)
    [[ -n $missing ]] || return 0
    printf '%s\n' "This system has no apt. Install the following with its package manager, and run this again:" "$missing" >&2
    [[ ! $missing =~ libc6-dev|pkg-config ]] ||
        echo "Libraries may be missing too: looking for them takes glibc's headers and pkg-config." >&2
    return 1
}
