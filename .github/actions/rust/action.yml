name: Install Rust
description: Installs a toolchain for rust/, and fails if its tests would be skipped. Needs Node.

runs:
  using: composite
  steps:
    # The version is fixed, because each release of Clippy has new warnings.
    - shell: bash
      run: |
        curl --proto '=https' --tlsv1.2 --retry 3 -sSf https://sh.rustup.rs |
          sh -s -- -y --no-modify-path --profile minimal --default-toolchain 1.100.1 \
            --component clippy,rustfmt
        echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
    - shell: bash
      run: npx --yes deno@2.9.11 run -A tests/runner/require_stage.ts rust
