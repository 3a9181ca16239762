# Used by make dist. Paths are relative to the repository's root.
version: 2
project_name: outrider

builds:
  - &build
    id: linux-amd64
    main: ./cmd/outrider
    env: [CGO_ENABLED=0]
    # Inlining would copy each command of go-redis into every client type. Keep Dockerfile and scripts/binaries equal.
    flags: [-trimpath, "-gcflags=github.com/redis/go-redis/v9=-l"]
    ldflags: ["-s -w -X github.com/outrider-dev/outrider/internal/buildinfo.packaged=v{{ .Version }}"]
    targets: [linux_amd64_v1]
  - <<: *build
    id: other-platforms
    targets: [linux_arm64, darwin_amd64_v1, darwin_arm64]
    skip: '{{ isEnvSet "LINUX_AMD64_ONLY" }}'

archives:
  - formats: [tar.gz]
    wrap_in_directory: true
    files:
      - LICENSE
      - README*.md
      - CHANGELOG.md
      - docs
      - deploy/systemd
      - deploy/prometheus/alerts.yaml
      - deploy/grafana
      - {src: internal/app/cli/completion/outrider.*, dst: completions, strip_parent: true}
      - {src: internal/app/config/outrider.schema.json, strip_parent: true}

nfpms:
  - formats: [deb, rpm]
    description: Transactional outbox relay for PostgreSQL, MySQL and SQLite
    maintainer: Outrider maintainers
    license: Apache-2.0
    section: database
    recommends: [ca-certificates, tzdata]
    overrides:
      deb: {dependencies: [passwd]}
      rpm: {dependencies: [/usr/sbin/useradd]}
    scripts:
      postinstall: deploy/package/postinstall.sh
      preremove: deploy/package/preremove.sh
    contents:
      - {src: deploy/systemd/outrider.service, dst: /usr/lib/systemd/system/outrider.service}
      - {src: deploy/systemd/outrider.env, dst: /etc/outrider/outrider.env, type: config|noreplace, file_info: {mode: 0600}}
      - {src: internal/app/cli/completion/outrider.bash, dst: /usr/share/bash-completion/completions/outrider}
      - {src: internal/app/cli/completion/outrider.fish, dst: /usr/share/fish/vendor_completions.d/outrider.fish}
      - {src: internal/app/cli/completion/outrider.zsh, dst: /usr/share/zsh/vendor-completions/_outrider, packager: deb}
      - {src: internal/app/cli/completion/outrider.zsh, dst: /usr/share/zsh/site-functions/_outrider, packager: rpm}
      - {src: internal/app/config/outrider.schema.json, dst: /usr/share/outrider/outrider.schema.json}
      - {src: LICENSE, dst: /usr/share/doc/outrider/copyright}
      - {src: docs, dst: /usr/share/doc/outrider/docs, type: tree}

checksum:
  name_template: checksums.txt

# The timestamp makes package managers treat a later build as an upgrade.
snapshot:
  version_template: "{{ incpatch .Version }}-dev.{{ .Timestamp }}"

changelog:
  disable: true

release:
  draft: true
