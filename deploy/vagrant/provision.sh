#!/usr/bin/env bash
# deploy/vagrant/provision.sh: makes a machine of the Vagrantfile a peer or, if its name is lb, the balancer.
# Run there as root, and again whenever you like. /vagrant is the repository, /packages has the .deb files that
# the host brings. Without the package, it is built here; without the network, everything has to be in the box
# or in /packages.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
apt=(apt-get -q -y --no-install-recommends -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold)
deploy=/vagrant/deploy
shopt -s nullglob

# quietly COMMAND...: shows what it says only if it fails.
quietly() {
    local said
    said=$("$@" 2>&1 </dev/null) || {
        printf '%s\n' "$said"
        return 1
    }
}

# install_packages [OPTION]... NAME|FILE...: new lists only if it takes the network, which the machine may lack.
install_packages() {
    local uris
    if ! uris=$("${apt[@]}" --print-uris install "$@" 2>/dev/null) || [[ $uris == *://* ]]; then
        quietly "${apt[@]}" update
    fi
    quietly "${apt[@]}" install "$@"
}

build_package() {
    echo "The host has no package: building it here, which takes some minutes."
    # Not in /vagrant, because a shared folder may allow no links.
    quietly bash /vagrant/scripts/toolchain --prefix /opt/toolchain gcc cmake python
    (cd /vagrant && PATH=/opt/toolchain/bin:$PATH quietly bash scripts/package)
    cp /vagrant/build/package/dunlin_*.deb /packages
}

peer() {
    local -a built=(/packages/dunlin_*.deb)
    [[ ${#built[@]} -gt 0 ]] || build_package
    echo "Installing the package and dnsmasq"
    # A package of the same version may have changed, and one of an earlier version may be wanted.
    install_packages --reinstall --allow-downgrades /packages/*.deb
    install_packages --no-upgrade dnsmasq
    install -m 644 $deploy/vagrant/dnsmasq.conf /etc/dnsmasq.d/dunlin.conf
    # Each box has its own kind of resolver, and none asks this dnsmasq, but all read /etc/hosts.
    grep -qwF dunlin.test /etc/hosts ||
        sed -n 's/^host-record=\(.*\),\(.*\)/\2 \1/p' $deploy/vagrant/dnsmasq.conf >>/etc/hosts
    systemctl restart dnsmasq
    cat "$deploy/vagrant/$HOSTNAME.yaml" $deploy/vagrant/mqtt.part |
        install -m 640 -g dunlin /dev/stdin /etc/dunlin/dunlin.yaml
    install -m 640 -g dunlin /dev/stdin /etc/dunlin/cluster.key <<<"$CLUSTER_KEY"
    # Not in the files, because scripts/lab runs all of these on one machine.
    [[ $HOSTNAME == edge* ]] ||
        printf '[Service]\nEnvironment=DUNLIN_STORE_DIR=/var/lib/dunlin\n' |
        install -D -m 644 /dev/stdin /etc/systemd/system/dunlind.service.d/store.conf
    systemctl daemon-reload
    systemctl restart dunlind
    echo "dunlind: $(systemctl show -P StatusText dunlind)"
}

balancer() {
    echo "Installing HAProxy"
    install_packages --no-upgrade haproxy openssl
    local pem=/etc/ssl/private/dunlin.pem
    # A certificate that nobody trusts, to try TLS with.
    [[ -f $pem ]] || (
        umask 077
        quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -days 365 \
            -subj /CN=dunlin.test -addext subjectAltName=DNS:dunlin.test,IP:192.168.56.10 \
            -keyout $pem.new -out $pem.crt
        cat $pem.crt >>$pem.new
        mv $pem.new $pem
    )
    install -m 644 $deploy/haproxy.cfg /etc/haproxy/haproxy.cfg
    systemctl restart haproxy
    echo "HAProxy runs"
}

if [[ $HOSTNAME == lb ]]; then balancer; else peer; fi
# People power these machines off to see what happens, and may do so at once.
sync
