# Sourced by .ci/run.

# Installs the Debian packages that the tier needs. Without root, the checks say what is missing.
install_packages() {
  local missing=() needs_lists=false
  command -v kcat >/dev/null || missing+=(kcat)
  command -v strace >/dev/null || missing+=(strace)
  command -v mkfs.xfs >/dev/null || missing+=(xfsprogs)
  command -v ip >/dev/null || missing+=(iproute2)
  command -v promtool >/dev/null || missing+=(prometheus)
  if [ "$tier" != gate ]; then
    command -v mkfs.btrfs >/dev/null || missing+=(btrfs-progs)
    command -v nft >/dev/null || missing+=(nftables)
    command -v chromium >/dev/null || missing+=(chromium)
    command -v aarch64-linux-gnu-gcc >/dev/null || missing+=(gcc-aarch64-linux-gnu)
    command -v qemu-aarch64 >/dev/null || missing+=(qemu-user)
    command -v qemu-system-x86_64 >/dev/null || missing+=(qemu-system-x86)
    command -v dmsetup >/dev/null || missing+=(dmsetup)
    # The guest's kernel is not installed: the check unpacks the newest 6.12 in apt's lists into its cache.
    is_selected "$guest_step" && needs_lists=true
    # The image is built with podman, and the chart runs in a Kubernetes on containerd.
    command -v podman >/dev/null || missing+=(podman)
    [ -e /usr/lib/podman/netavark ] || missing+=(netavark aardvark-dns)
    command -v runc >/dev/null || missing+=(runc)
    command -v debootstrap >/dev/null || missing+=(debootstrap)
    command -v containerd >/dev/null || missing+=(containerd)
    command -v iptables >/dev/null || missing+=(iptables)
    [ -e /usr/lib/cni/ptp ] || missing+=(containernetworking-plugins)
    # wine runs Node.js for Windows, and lacks two libraries: one is copied, the other linked.
    command -v wine >/dev/null || missing+=(wine wine64)
    [ -e /usr/x86_64-w64-mingw32/lib/zlib1.dll ] || missing+=(libz-mingw-w64)
    command -v x86_64-w64-mingw32-ld >/dev/null || missing+=(binutils-mingw-w64-x86-64)
    # librdkafka's tests are built here: with zstd, TLS and the checks of its statistics.
    [ -e /usr/include/zstd.h ] || missing+=(libzstd-dev)
    [ -e /usr/include/openssl/ssl.h ] || missing+=(libssl-dev)
    [ -e /usr/include/rapidjson/document.h ] || missing+=(rapidjson-dev)
  fi
  [ ${#missing[@]} -eq 0 ] && ! $needs_lists && return
  if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; then
    [ ${#missing[@]} -eq 0 ] || say "installing ${missing[*]}"
    local patience=(-o Acquire::Retries=5 -o DPkg::Lock::Timeout=120)
    { apt-get "${patience[@]}" update -qq &&
      DEBIAN_FRONTEND=noninteractive apt-get "${patience[@]}" install -y -qq --no-install-recommends "${missing[@]}"; } \
      >"$logs/apt" 2>&1 || tail -3 "$logs/apt"
  fi
}

# Runs before the steps, so that no two of them install at once.
install_npm_packages() {
  local pause
  for pause in 5 20 60 0; do
    node engine/cli/launcher.mjs --run-conformance --list >/dev/null && break
    [ "$pause" -eq 0 ] || echo "retried: download of the npm packages" | tee -a "$(log_of "npm packages")"
    sleep "$pause"
  done
}
