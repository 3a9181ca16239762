name: toolchains
description: Installs the versions of Java, Maven, Node.js and Python that the clients require.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-node@v5
      with:
        node-version: 26
        package-manager-cache: false
    - uses: actions/setup-python@v6
      with:
        python-version: '3.15'
    - shell: bash
      env:
        MAVEN: 3.10.3
        SHA512: 7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
      run: |
        cd "$RUNNER_TEMP"
        curl -fsSL -o maven.tar.gz "https://archive.apache.org/dist/maven/maven-3/$MAVEN/binaries/apache-maven-$MAVEN-bin.tar.gz"
        echo "$SHA512  maven.tar.gz" | sha512sum --check
        tar xzf maven.tar.gz
        echo "$PWD/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
