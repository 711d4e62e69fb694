name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 75
    container:
      image: golang:1.27-bookworm # the tests use Debian's packages of Apache ZooKeeper
      # Test hosts need namespaces and cgroups, and their overlays need a /tmp that is not an overlay.
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: bin/ci
