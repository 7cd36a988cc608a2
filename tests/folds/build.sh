#!/bin/sh
# Builds the modules of docs/examples/folds/ for the tests. Needs Node, and Rust with the target:
#   rustup target add wasm32-unknown-unknown
set -eu
cd "$(dirname "$0")/../.."

npx --yes --package=assemblyscript@0.28.21 asc docs/examples/folds/last_messages.ts \
  -O3 --runtime stub --use abort= -o tests/folds/last_messages.wasm

rustc --edition 2021 --target wasm32-unknown-unknown --crate-type cdylib \
  -C opt-level=s -C lto -C panic=abort -C strip=symbols \
  docs/examples/folds/balance.rs -o tests/folds/balance.wasm
