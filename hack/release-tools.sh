# shellcheck shell=bash
# release-tools.sh: the versions of the tools that make and check a release. Sourced by scripts that stand in the project's root.

declare -A tool_versions=([actionlint]=1.7.12 [cosign]=3.0.4 [crane]=0.21.6 [goreleaser]=2.11.2 [syft]=1.44.0)
export SYFT_CHECK_FOR_APP_UPDATE=false

# from_conda TOOL...: put tools of conda-forge into the PATH; they are installed once.
from_conda() {
  local tool folder
  for tool; do
    folder=$(hack/conda "$tool" "${tool_versions[$tool]}")
    PATH=$folder:$PATH
  done
}

# without_sigstore: keep cosign from Sigstore's public services. It reads each of its flags from a variable too, also when GoReleaser runs
# it. With a key it needs no trusted root, but would still try to download one from its mirror.
without_sigstore() { export COSIGN_USE_SIGNING_CONFIG=false COSIGN_TLOG_UPLOAD=false TUF_MIRROR=file:///dev/null; }
