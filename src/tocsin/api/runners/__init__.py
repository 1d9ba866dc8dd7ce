"""Routes that manage runners (programs that execute commands), and routes that runners call."""
