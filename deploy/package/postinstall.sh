#!/bin/sh
set -e

getent group outrider >/dev/null || groupadd --system outrider
getent passwd outrider >/dev/null ||
	useradd --system --gid outrider --home-dir /var/lib/outrider --no-create-home --shell /usr/sbin/nologin outrider

# A new installation stays stopped, because it has no configuration.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl try-restart outrider.service || true
fi
