"""The manual of this version, which every node serves, so that links to it need no internet."""
