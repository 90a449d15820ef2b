# Builds, signs and publishes a release when its tag is pushed: see CONTRIBUTING.md#release.
name: release
on:
  push: { tags: ['v[0-9]+.[0-9]+.[0-9]+*'] }
permissions:
  contents: read
concurrency: release
env:
  REGISTRY: ${{ vars.REGISTRY }}
jobs:
  # The code of dependencies runs only here, without secrets and without the right to sign.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The images get their libraries from this Debian, and etcd is built with this Go.
    container:
      image: golang:1.27-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with: { node-version: 26, package-manager-cache: false }
      - name: Check that the tag is the version
        run: |
          version=v$(node --print 'require("./package.json").version')
          [ "$GITHUB_REF_NAME" = "$version" ] || { echo "the tag is $GITHUB_REF_NAME, but package.json has $version"; exit 1; }
      - run: make test check
      - run: make release DOWNLOAD_URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with: { name: release, path: dist/release, compression-level: 0, if-no-files-found: error }
  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 20
    environment: release
    permissions:
      contents: write
      # cosign signs with a short-lived certificate for this workflow and tag, so there is no key to protect.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/download-artifact@v5
        with: { name: release, path: dist/release }
      - uses: azure/setup-helm@v4
        with: { version: v3.19.0 }
      - uses: sigstore/cosign-installer@v4.0.0
      # skopeo, helm and cosign all read Docker's credentials.
      - name: Log in
        env:
          USERNAME: ${{ secrets.REGISTRY_USERNAME }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: printenv PASSWORD | docker login "${REGISTRY%%/*}" --username "$USERNAME" --password-stdin
      - run: make publish > "$RUNNER_TEMP/digests"
      - name: Sign the images, the chart and the checksums
        working-directory: dist/release
        run: |
          xargs --max-args=1 cosign sign --yes < "$RUNNER_TEMP/digests"
          cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release create "$GITHUB_REF_NAME" dist/release/* --verify-tag --prerelease="$prerelease" \
            --notes-file "$RUNNER_TEMP/digests"
