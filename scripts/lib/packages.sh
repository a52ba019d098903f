# scripts/lib/packages.sh: the Debian packages Dunlin needs, and how to get them.
# Why: one list, so that the quickstart, the tests and CI cannot disagree.
# Sourced, not run. Installs only what is missing; with nothing missing it takes
# a fraction of a second and needs neither root nor network.
# The lists also name the tools of toolchain.sh, such as gcc and node, which are checked and never installed.
# shellcheck shell=bash disable=SC2034

packages_lib=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=scripts/lib/toolchain.sh
. "$packages_lib/toolchain.sh"

packages_have_apt() {
    command -v apt-get >/dev/null && command -v dpkg-query >/dev/null
}

# Debian has llhttp from release 13 on. A machine that is already set up with http-parser needs nothing new.
packages_http=libhttp-parser-dev
if grep -sqx ID=debian /etc/os-release && ! grep -qx 'VERSION_ID="1[0-2]"' /etc/os-release; then
    [[ -e /usr/include/http_parser.h ]] || packages_http=libllhttp-dev
fi

packages_build=(
    gcc cmake binutils libc6-dev ninja-build pkg-config git ca-certificates ccache
    make # with which GCC optimises in parallel while it links
    libuv1-dev libnng-dev libmsgpack-dev libsodium-dev "$packages_http"
    libyaml-dev libssl-dev zlib1g-dev libxxhash-dev librdkafka-dev libcurl4-openssl-dev libunistring-dev
)

# For a build with the tests, the simulator or the fuzz targets.
packages_develop=("${packages_build[@]}" libcmocka-dev)

# For scripts/package.
packages_package=(python dpkg-dev file)

# For scripts/kafka, which gets Kafka itself from Maven.
packages_kafka=(java maven openssl)

# For tests/platform/image, in the form that packs programs which are already built.
packages_image=(
    buildah busybox chromium dnsmasq-base docker-compose iproute2 mosquitto-clients openssl python runc socat
)

# For the other tests in tests/platform and tests/vagrant, and for the image built from source.
packages_platform=(debootstrap debian-archive-keyring qemu-system-x86 qemu-user)
[[ $(uname -m) == aarch64 ]] || packages_platform+=(binutils-aarch64-linux-gnu)

# For scripts/test --unit, beyond packages_develop.
packages_unit=(node python iproute2 util-linux)

# For the first tier of scripts/test, beyond packages_develop.
packages_first=(
    "${packages_unit[@]}"
    clang-format-22 clang-tidy-22 shellcheck
    libmosquitto-dev # The lint reads the benchmark's forwarder.
    curl dnsmasq-base faketime haproxy procps
    "${packages_kafka[@]}"
)
packages_have_apt || packages_first+=(prometheus) # with apt, packages_prometheus gets it

# For the second tier. gcc brings its own sanitizer runtimes; clang's are for fuzzing and a second opinion.
packages_test=(
    "${packages_first[@]}"
    clang-22 libclang-rt-22-dev spin
    libhttp-parser-dev # the releases that the upgrade tests build know no llhttp
    netcat-openbsd nftables nginx libnginx-mod-stream
    uwsgi-core uwsgi-plugin-python3 python3-django # a backend that closes after each response
    chromium
    mosquitto-clients python3-paho-mqtt # real clients of MQTT
    protobuf-compiler # for the SDKs, tests/e2e/sdk
    go php-cli php-curl # for docs/build/recipes.md
    ssh socat # for the hosts of docs/run/production.md
    vagrant # validates the Vagrantfile
    "${packages_package[@]}" adduser bash-completion fish lintian mandoc systemd systemd-container zsh
)

# Of those, what would run as a service from now on. We want the programs only.
packages_services=(haproxy mosquitto nginx redis-server ssh)

packages_die() {
    printf '%s\n' "$*" >&2
    exit 1
}

# Packages of "$@" that dpkg does not hold as installed.
packages_missing() {
    local have p
    # It fails if it knows nothing of one of them; what it prints is right all the same.
    have=" $({ dpkg-query -W -f='${db:Status-Status}:${Package}\n' "$@" 2>/dev/null || true; } |
        sed -n 's/^installed://p' | tr '\n' ' ')"
    for p in "$@"; do
        [[ $have == *" $p "* ]] || printf '%s\n' "$p"
    done
}

# What the tests need beyond packages_develop on this machine.
packages_test_here() {
    packages_here "${packages_test[@]}" "${packages_image[@]}"
    [[ $(uname -m) != x86_64 ]] || printf '%s\n' user-mode-linux kmod # tests/e2e/with_ktls
}

# packages_here PACKAGE...: without those that this machine has in another form. It may have its own
# clang or Vagrant: the command counts, not the package.
packages_here() {
    local p
    for p in "$@"; do
        case $p in
        clang-22 | clang-format-22 | clang-tidy-22 | vagrant | shellcheck | spin | curl)
            command -v "$p" >/dev/null && continue
            ;;
        # Debian's would conflict with the packages of an installed Docker.
        runc) command -v runc >/dev/null && continue ;;
        docker-compose) docker compose version >/dev/null 2>&1 && continue ;;
        protobuf-compiler) command -v protoc >/dev/null && continue ;;
        esac
        printf '%s\n' "$p"
    done
}

# packages_ensure PACKAGE...: installs the missing ones or exits with the reason.
packages_ensure() {
    local -a missing as_root=() packages=()
    local name
    toolchain_need "$@"
    for name in "$@"; do
        [[ " ${toolchain_tools[*]} " == *" $name "* ]] || packages+=("$name")
    done
    set -- "${packages[@]}"
    if ! packages_have_apt; then
        . "$packages_lib/probe.sh"
        probe_packages "$@" || exit 1
        return 0
    fi
    mapfile -t missing < <(packages_missing "$@")
    [[ ${#missing[@]} -eq 0 ]] && return 0

    if [[ $(id -u) -ne 0 ]]; then
        command -v sudo >/dev/null || packages_die \
            "Missing packages: ${missing[*]}. Run as root: apt-get install -y ${missing[*]}"
        as_root=(sudo)
    fi
    local -a apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=300)

    printf 'Installing: %s\n' "${missing[*]}" >&2
    if ! packages_known "${missing[@]}" || ! packages_install "${missing[@]}"; then
        "${apt[@]}" update </dev/null >&2 || packages_die \
            "apt-get update failed; check the network and /etc/apt/sources.list."
        packages_install "${missing[@]}" ||
            packages_die "apt-get could not install: ${missing[*]}. Its message above says why;" \
                "the packages are those of Debian 12 and 13."
    fi
}

# packages_install PACKAGE...: with apt and as_root of the caller. No service is started, now or at the next
# boot: it could take a port that somebody needs. In a subshell, for the trap.
packages_install() (
    policy=/usr/sbin/policy-rc.d # what Debian asks before it starts a service
    if [[ ! -e $policy ]]; then
        trap '"${as_root[@]}" rm -f "$policy"' EXIT
        trap 'exit 130' INT TERM HUP
        printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" install -m 755 /dev/stdin "$policy" || exit
    fi
    "${apt[@]}" install --no-install-recommends "$@" </dev/null >&2 || exit
    for service in "${packages_services[@]}"; do
        [[ " $* " == *" $service "* ]] || continue
        if command -v systemctl >/dev/null; then
            "${as_root[@]}" systemctl --quiet disable "$service" >&2
        else
            "${as_root[@]}" update-rc.d "$service" disable >&2
        fi || printf 'Could not disable the service %s; it may run after the next boot.\n' "$service" >&2
    done
)

# packages_prometheus DIR: puts prometheus and promtool there, unless the machine has them. Debian's package
# also starts a service, so the programs are taken out of it and nothing is installed.
packages_prometheus() {
    local dir=$1 temp status=0
    if PATH=$dir:$PATH type prometheus promtool >/dev/null 2>&1; then return 0; fi
    temp=$(mktemp -d)
    mkdir -p "$dir"
    (
        cd "$temp" || exit
        # The lists may be old, or not there at all, as in an image with all other packages.
        apt-get -q download prometheus >&2 || { apt-get -q update && apt-get -q download prometheus; } >&2 || exit
        dpkg-deb -x prometheus_*.deb . && mv usr/bin/{prometheus,promtool} "$OLDPWD/$dir/"
    ) || status=1
    rm -rf "$temp"
    return "$status"
}

# True if the package lists on this machine already know every package of "$@".
packages_known() {
    local p
    for p in "$@"; do
        # Not grep -q: it leaves early, and the pipe would fail with its writer.
        apt-cache policy "$p" 2>/dev/null | grep 'Candidate: [^(]' >/dev/null || return 1
    done
}
