"""The settings of the command runner that a node can start on its own host."""

from pydantic import BaseModel, Field, FilePath


class RunnerSettings(BaseModel):
    """The settings of a node's local command runner, which starts only with ``runner_file``."""

    # --- Commands on the server
    runner_file: FilePath | None = Field(
        None,
        description="Start a runner with the label `server` beside this node, for the commands in "
        "this file. They can read whatever the node can.",
    )
    runner_state_dir: str = Field(
        "tocsin-runner", description="Where that runner keeps its running commands' state."
    )
    runner_allow_any_command: bool = Field(
        False, description="Let that runner also execute free-form commands."
    )
