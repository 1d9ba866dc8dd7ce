# shellcheck shell=bash disable=SC2034
# Sourced by the scripts in this folder: moves to the checkout, and names what a release publishes.
# GitHub sets the GITHUB_ variables. Elsewhere, set GITHUB_REPOSITORY=OWNER/NAME.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

version=$(sed -n 's/^version = "\([^"]*\)".*/\1/p' pyproject.toml)
repository=${GITHUB_SERVER_URL:-https://github.com}/${GITHUB_REPOSITORY:?set it to OWNER/NAME}

registry=ghcr.io
# Registries accept only lower case.
image=$registry/$(echo "$GITHUB_REPOSITORY" | tr '[:upper:]' '[:lower:]')
charts=oci://${image%/*}/charts

# Python spells a release candidate 1.0.0rc1, and Helm accepts only 1.0.0-rc1.
chart_version=${version/rc/-rc}
