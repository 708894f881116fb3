# The files of a release: archives, Debian packages, SBOMs, and checksums with their signature. hack/release runs GoReleaser, and sets
# the variables of these templates. It also builds the images, because GoReleaser needs a Docker engine for them.
version: 2
project_name: turnstone
dist: .build/release/goreleaser

snapshot:
  version_template: "{{ .Env.RELEASE_VERSION }}"

# Files have the time of the commit, and programs no path of the machine, so that a release can be built again and compared.
# Each platform has builds of its own, because GoReleaser can skip a build but not a target.
builds:
- &broker
  id: broker-amd64
  main: ./cmd/turnstone
  binary: turnstone
  targets: [linux_amd64_v1]
  skip: '{{ not (contains .Env.RELEASE_PLATFORMS " linux/amd64 ") }}'
  env: [CGO_ENABLED=0]
  flags: [-trimpath, -buildvcs=false]
  ldflags: ["-s -w {{ .Env.RELEASE_LDFLAGS }}"]
  mod_timestamp: "{{ .CommitTimestamp }}"
- <<: *broker
  id: broker-arm64
  targets: [linux_arm64_v8.0]
  skip: &no-arm64 '{{ not (contains .Env.RELEASE_PLATFORMS " linux/arm64 ") }}'
- <<: *broker
  id: broker-arm
  targets: [linux_arm_7]
  skip: '{{ not (contains .Env.RELEASE_PLATFORMS " linux/arm ") }}'
- <<: *broker
  id: broker-darwin
  targets: [darwin_arm64_v8.0]
  skip: &no-darwin '{{ not (contains .Env.RELEASE_PLATFORMS " darwin/arm64 ") }}'
- &plugin {<<: *broker, id: plugin-amd64, main: ./cmd/kubectl-turnstone, binary: kubectl-turnstone}
- {<<: *plugin, id: plugin-arm64, targets: [linux_arm64_v8.0], skip: *no-arm64}
- {<<: *plugin, id: plugin-darwin, targets: [darwin_arm64_v8.0], skip: *no-darwin}
- &operator {<<: *broker, id: operator-amd64, main: ., binary: turnstone-operator}
- {<<: *operator, id: operator-arm64, targets: [linux_arm64_v8.0], skip: *no-arm64}

archives:
- &archive
  id: broker
  ids: &brokers [broker-amd64, broker-arm64, broker-arm, broker-darwin]
  name_template: "{{ .Binary }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
  builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .CommitDate }}"}
  files:
  - src: LICENSE
    info: &text {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}
- <<: *archive
  id: plugin
  ids: [plugin-amd64, plugin-arm64, plugin-darwin]

nfpms:
- ids: *brokers
  formats: [deb]
  file_name_template: 'turnstone_{{ .Version }}_{{ if eq .Arch "arm" }}armhf{{ else }}{{ .Arch }}{{ end }}'
  maintainer: Turnstone <maintainers@turnstone.dev>
  homepage: https://github.com/turnstone-mq/turnstone
  license: Apache-2.0
  section: net
  priority: optional
  description: |-
    message broker for MQTT, AMQP, STOMP and OpenWire
    Turnstone speaks MQTT 3.1, 3.1.1 and 5.0, AMQP 0-9-1 and 1.0, STOMP and
    OpenWire. A message that was published over one of them can be consumed
    over any other.
  dependencies: [adduser, init-system-helpers]
  mtime: "{{ .CommitDate }}"
  contents:
  - {src: hack/package/turnstone.service, dst: /usr/lib/systemd/system/turnstone.service, file_info: *text}
  - {src: hack/package/turnstone.yaml, dst: /etc/turnstone/turnstone.yaml, type: config, file_info: *text}
  - {src: LICENSE, dst: /usr/share/doc/turnstone/copyright, file_info: *text}
  scripts:
    postinstall: hack/package/postinst
    preremove: hack/package/prerm
    postremove: hack/package/postrm

# syft does not see the modules of a program in a Debian package. The archive of the same platform has the same program.
sboms:
- artifacts: archive
  documents: ["{{ .ArtifactName }}.cdx.json"]
  args: [scan, $artifact, --source-name, "{{ .ArtifactName }}", --source-version, "{{ .Version }}", --output, cyclonedx-json=$document]
  env: [SYFT_CHECK_FOR_APP_UPDATE=false]

checksum:
  name_template: SHA256SUMS
  extra_files:
  - glob: .build/release/turnstone-operator-*.tgz

signs:
- cmd: cosign
  artifacts: checksum
  signature: ${artifact}.sigstore.json
  args: [sign-blob, --yes, "--bundle=${signature}", "${artifact}"]

# The workflow makes the release on GitHub at its end, when the images are published too. Its notes are in CHANGELOG.md.
release:
  disable: true
changelog:
  disable: true
