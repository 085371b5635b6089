#!/bin/sh
# Removes the parts of Debian that install packages, manage users and disks, or convert character sets.
# dpkg's list of packages stays correct, so vulnerability scanners can read the image.
set -eu
purge() {
  dpkg --purge --force-remove-essential --force-remove-protected --force-depends "$@" 2>/dev/null
}
purge apt libapt-pkg6.0 gpgv debian-archive-keyring adduser e2fsprogs libext2fs2 libss2 logsave mount login passwd \
  bsdutils util-linux util-linux-extra tzdata
purge libpam-runtime libpam-modules libpam-modules-bin libpam0g libsemanage2 libsemanage-common libsepol2 \
  libsystemd0 libudev1 libgcrypt20 libgpg-error0 libstdc++6 libseccomp2 libmount1 libblkid1 libsmartcols1
purge debconf
purge perl-base
rm -rf /usr/lib/*/gconv /var/cache/* /var/lib/apt /var/log/*
