# docs/development/releases.md describes a release. The name of this file is a part of the identity that its signatures have.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

concurrency: release

jobs:
  tag:
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0
        persist-credentials: false
    - run: hack/release tag "$GITHUB_REF_NAME"

  gate:
    needs: tag
    permissions:
      contents: read
    uses: ./.github/workflows/gate.yml

  publish:
    needs: gate
    runs-on: ubuntu-latest
    timeout-minutes: 180
    permissions:
      contents: read
      packages: write
      id-token: write   # cosign signs as this workflow
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init   # buildah makes namespaces and mounts
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: ./.github/actions/setup
    - run: hack/release tools
    - name: Log in to the registry   # crane, cosign and Helm read the same file
      shell: bash
      env:
        TOKEN: ${{ github.token }}
      run: |
        . hack/release-tools.sh
        from_conda crane
        crane auth login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
    - name: Build, sign and push
      shell: bash
      run: hack/release publish "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
    - uses: actions/upload-artifact@v7
      with:
        name: files
        path: |
          dist/*/*
          !dist/*/images
        if-no-files-found: error

  # The release appears on GitHub last, when its images and chart exist.
  announce:
    needs: publish
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
    - uses: actions/download-artifact@v8
      with:
        name: files
        path: dist
    - name: Make the release on GitHub
      env:
        GH_TOKEN: ${{ github.token }}
        GH_REPO: ${{ github.repository }}
        PRERELEASE: ${{ contains(github.ref_name, '-') }}
      run: |
        gh release create "$GITHUB_REF_NAME" dist/*/* --verify-tag --prerelease="$PRERELEASE" --title "Turnstone ${GITHUB_REF_NAME#v}" \
          --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."

  site:
    needs: announce
    if: ${{ !contains(github.ref_name, '-') }}
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: ./.github/actions/setup
    - run: hack/docs
    - uses: actions/upload-pages-artifact@v5
      with:
        path: .build/site

  pages:
    needs: site
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
    - id: deploy
      uses: actions/deploy-pages@v5
