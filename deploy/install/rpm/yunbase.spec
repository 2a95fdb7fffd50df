# Packages the files that deploy/package has put into `staged`. It also defines `rpm_version` and `glibc`.

# The files are packaged as they are: nothing is stripped, and no script of the function runtime is rewritten.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none

Name: yunbase
Version: %{rpm_version}
Release: 1
Summary: Self-hosted backend for WeChat Mini Programs
License: Apache-2.0
# Otherwise the scripts of npm packages would add dependencies, such as a system Node.js.
AutoReqProv: no
# libatomic and libstdc++ are for Node.js.
Requires: glibc >= %{glibc}, libgcc, libatomic, libstdc++, ca-certificates
Requires(pre): shadow-utils

%description
yunbase replaces Tencent CloudBase. One binary provides a document database,
file storage, cloud functions, user sign-in and a web console. It runs as a
single node or as a Raft-replicated cluster.

%install
cp --archive --link "%{staged}/." "%{buildroot}"

%pre
getent group yunbase >/dev/null || groupadd --system yunbase
getent passwd yunbase >/dev/null || useradd --system --gid yunbase --home-dir /var/lib/yunbase --shell /sbin/nologin yunbase

%post
# The service is never enabled, started or restarted: a new node has no cluster yet, and the nodes of a cluster must be
# upgraded in a planned order. The data directory is not part of the package, so that removal keeps it.
[ -e /var/lib/yunbase ] || install -d -o yunbase -g yunbase -m 700 /var/lib/yunbase
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi
if [ "$1" = 1 ]; then
  echo "yunbase is installed but not started. To configure and start it, run as root: yunbase setup"
  echo "To add it to an existing cluster, see /usr/share/doc/yunbase/install.md."
else
  echo "yunbase was not restarted. A running node may fail to start functions until you run: systemctl restart yunbase"
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
  systemctl --system disable --now yunbase.service || true
fi

%postun
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload || true
fi

%files
%defattr(-, root, root)
/usr/bin/yunbase
/usr/lib/yunbase
/usr/lib/systemd/system/yunbase.service
%dir /usr/share/doc/yunbase
%doc /usr/share/doc/yunbase/install*.md
%dir /usr/share/licenses/yunbase
%license /usr/share/licenses/yunbase/LICENSE
%dir /etc/needrestart
%dir /etc/needrestart/conf.d
%config(noreplace) /etc/needrestart/conf.d/yunbase.conf
# The configuration and the files beside it contain secrets.
%dir %attr(750, root, yunbase) /etc/yunbase
%config(noreplace) /etc/yunbase/yunbase.toml
