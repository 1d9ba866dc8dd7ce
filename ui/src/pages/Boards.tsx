import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { boardsQuery } from "../alerts/boards";
import { scopeTitle } from "../alerts/scope";
import type { BoardOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { Loading } from "../components/Loading";
import { ALL_TAGS } from "../lib/permissions";
import { capitalize } from "../lib/text";
import { useTitle } from "../lib/useTitle";

export default function Boards() {
  useTitle("Slack boards");
  const boards = useQuery(boardsQuery);
  const { refusal } = useSession();
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Slack boards</h1>
          <div className="dim">Live tables of monitors in a Slack channel.</div>
        </div>
        <div className="actions">
          <Guarded reason={refusal("define", ALL_TAGS)}>
            {(disabled) => (
              <LinkButton
                to="/boards/new"
                disabled={disabled}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New board
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {!boards.data ? (
        <Loading query={boards} />
      ) : (
        <section className="panel" aria-label="Slack boards">
          {boards.data.items.length === 0 ? (
            <div className="blank">No boards yet. Create one to follow nightly runs in Slack.</div>
          ) : (
            <ul className="entries">
              {boards.data.items.map((board) => (
                <Row key={board.name} board={board} />
              ))}
            </ul>
          )}
        </section>
      )}
    </>
  );
}

function Row({ board }: { board: BoardOut }) {
  const days = board.days.length === 7 ? "daily" : board.days.map(capitalize).join(", ");
  return (
    <li className="entry" data-board={board.name} data-off={!board.enabled || undefined}>
      <div className="entry-text">
        <Link className="name entry-name" to={`/boards/${encodeURIComponent(board.name)}`}>
          {board.title}
        </Link>{" "}
        <span className="dim">
          {board.title !== board.name && `· ${board.name}`}
          {!board.enabled && " · disabled"}
        </span>
        <div>
          {scopeTitle({ kinds: ["monitor"], names: [], tags: board.tags })} · posted to{" "}
          {board.channel} · {days} {board.window}, {board.timezone}
        </div>
        {board.error && <div className="tone-bad wrap">Update failed: {board.error}</div>}
      </div>
    </li>
  );
}
