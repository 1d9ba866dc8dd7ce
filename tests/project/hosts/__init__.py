"""The guides, followed on Debian hosts that boot under their own systemd."""
