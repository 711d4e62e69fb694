name: Release
on:
  push:
    tags: ["v*"]
permissions: {}
defaults:
  run:
    shell: bash
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the version in the source
        run: |
          if ! grep -qxF "var version = \"$GITHUB_REF_NAME\"" cmd/zkctl/main.go; then
            echo "::error::The tag is $GITHUB_REF_NAME, but cmd/zkctl/main.go has: $(grep '^var version' cmd/zkctl/main.go)"
            exit 1
          fi
          if [[ $GITHUB_REF_NAME == *-dev ]]; then
            echo "::error::$GITHUB_REF_NAME is not a release. Remove -dev from the version and the tag."
            exit 1
          fi
      - name: Take the release notes from the changelog
        run: |
          version=${GITHUB_REF_NAME#v}
          files=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME
          # The notes appear outside the source tree, so their links become absolute.
          awk -v version="$version" '/^## / { found = ($2 == version); next } found' CHANGELOG.md |
            sed -E "s|\]\(#|](CHANGELOG.md#|g; s|\]\(([^):]+)\)|]($files/\1)|g" >notes.md
          if ! grep -q '[^[:space:]]' notes.md; then
            echo "::error::CHANGELOG.md has no text under the heading '## $version'."
            exit 1
          fi
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # a release uses nothing that another run has compiled
      - run: make package
      - name: Replace ~ in the file names of a prerelease # GitHub would rename them, and SHA256SUMS would no longer match
        working-directory: dist
        run: |
          shopt -s nullglob
          for file in *~*; do mv "$file" "${file//\~/.}"; done
          sed -i 's/~/./g' SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            dist
            notes.md
          if-no-files-found: error
  publish: # only this job may write, and it runs no code from the source or its dependencies
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: sha256sum --strict -c SHA256SUMS
        working-directory: dist
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          prerelease=false
          if [[ $GITHUB_REF_NAME == *-* ]]; then prerelease=true; fi
          gh release create "$GITHUB_REF_NAME" dist/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "zkctl $GITHUB_REF_NAME" --notes-file notes.md --prerelease="$prerelease"
