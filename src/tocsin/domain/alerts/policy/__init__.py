"""Policy: a namespace's rules, silences and channels, and what they ask for."""
