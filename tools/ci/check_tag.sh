#!/usr/bin/env bash
# Checks that the tag in GITHUB_REF_NAME can be released, and writes its notes and its Compose file
# to dist/.
source "$(dirname "$0")/common.sh"

# The other forms that PyPI allows have no spelling for Helm here.
if ! [[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(rc[0-9]+)?$ ]]; then
  echo "The version in pyproject.toml is $version, but a release needs the form X.Y.Z or X.Y.ZrcN" >&2
  exit 1
fi
if [ "${GITHUB_REF_NAME:-}" != "v$version" ]; then
  echo "The tag is ${GITHUB_REF_NAME:-missing}, but the version in pyproject.toml is $version" >&2
  exit 1
fi
python3 tools/sync_version.py --check

changes=$(python3 tools/release_notes.py "$version" "$repository")
mkdir -p dist
sed -e '/# Without a checkout/d' -e "s|^    build: \.$|    image: $image:$version|" compose.yaml >dist/compose.yaml
cat >dist/notes.md <<END
$changes

### Get this version

| What | Where |
|---|---|
| The server | \`pipx install tocsin==$version\` |
| The Python client | \`pip install tocsin-client==$version\` |
| The image, for amd64 and arm64 | \`$image:$version\` |
| One container, with \`docker compose up\` | [compose.yaml]($repository/releases/download/v$version/compose.yaml) |
| The Helm chart | \`$charts/tocsin\`, with \`--version $chart_version\` |
| The single file for hosts | [tocsin.pyz]($repository/releases/download/v$version/tocsin.pyz) |
END
