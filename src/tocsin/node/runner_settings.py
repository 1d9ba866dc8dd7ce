"""The settings of the command runner that a node can start on its own host."""

from pydantic import BaseModel, Field, FilePath


class RunnerSettings(BaseModel):
    """The settings of a node's local command runner."""

    # --- Commands on the server
    run_commands: bool = Field(
        False,
        description="Whether this server runs the scripts that are typed into jobs, which lets "
        "everybody who may define command jobs read its database and master key. It starts a "
        "runner with the label `server`, and needs Linux.",
    )
    runner_file: FilePath | None = Field(
        None,
        description="A runner's file that lists commands. If it is set, the node starts a runner "
        "with the label `server` for them. These commands can read everything that the node can, "
        "including its database and master key.",
    )
    runner_state_dir: str = Field(
        "tocsin-runner", description="The directory in which the server's runner records its runs."
    )
    runner_allow_any_command: bool = Field(
        False,
        description="Whether the server's runner also runs shell text that a job sends, rather "
        "than only the commands in `runner_file`. Without that file, it starts no runner.",
    )
    runner_stop_commands: bool = Field(
        False,
        description="Whether a stopping node waits for the commands of its runner, and ends them "
        "within `shutdown_grace`. Set it where they cannot outlive the node. The container image "
        "and the supplied systemd unit do.",
    )

    @property
    def has_runner(self) -> bool:
        """Whether the node starts a runner."""
        return self.run_commands or self.runner_file is not None

    @property
    def runs_scripts(self) -> bool:
        """Whether the node starts a runner that takes the scripts of jobs."""
        return self.run_commands or (self.has_runner and self.runner_allow_any_command)
