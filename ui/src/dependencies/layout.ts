import { Graph, layout, type Point } from "@dagrejs/dagre";

export interface Size {
  width: number;
  height: number;
}

/** The size of each box of a chain. A very long text is cut. */
export function boxFor(longestText: number): Size {
  return { width: Math.min(Math.max(144, 24 + 7.5 * longestText), 240), height: 48 };
}

/** The id of a member of a chain, and the ids of its parents. */
export type Links = readonly (readonly [id: string, parents: readonly string[]])[];

export interface Drawing extends Size {
  /** The top left corner of each member's box, by id. */
  corners: Map<string, { left: number; top: number }>;
  arrows: { from: string; to: string; path: string }[];
}

/** Lays a chain out from left to right (`LR`), or from top to bottom (`TB`). */
export function drawChain(links: Links, box: Size, rankdir: "LR" | "TB"): Drawing {
  const graph = new Graph();
  graph.setGraph({ rankdir, nodesep: 10, edgesep: 10, ranksep: rankdir === "LR" ? 44 : 28 });
  for (const [id] of links) graph.setNode(id, { ...box });
  for (const [id, parents] of links) for (const parent of parents) graph.setEdge(parent, id, {});
  layout(graph);
  // The library ends an edge wherever it meets a box. In a fan-out, it would then cross other boxes.
  const [dx, dy] = rankdir === "LR" ? [box.width / 2, 0] : [0, box.height / 2];
  const side = ({ x, y }: Point, sign: number) => ({ x: x + sign * dx, y: y + sign * dy });
  return {
    width: graph.graph().width,
    height: graph.graph().height,
    corners: new Map(
      links.map(([id]) => {
        const { x, y } = graph.node(id);
        return [id, { left: x - box.width / 2, top: y - box.height / 2 }];
      }),
    ),
    arrows: graph.edges().map((edge) => {
      // Every second bend is level with a rank of boxes, which the edge has to pass.
      const bends: Point[] = graph.edge(edge).points.slice(1, -1);
      const passes = bends.filter((_, index) => index % 2 === 1);
      const points = [
        side(graph.node(edge.v), 1),
        ...passes.flatMap((point) => [side(point, -1), side(point, 1)]),
        side(graph.node(edge.w), -1),
      ];
      return { from: edge.v, to: edge.w, path: curveThrough(points, rankdir === "LR") };
    }),
  };
}

function curveThrough(points: readonly Point[], horizontal: boolean): string {
  const segments = points.map(({ x, y }, index) => {
    const last = points[index - 1];
    if (!last) return `M${x},${y}`;
    const [midX, midY] = [(last.x + x) / 2, (last.y + y) / 2];
    return horizontal
      ? `C${midX},${last.y} ${midX},${y} ${x},${y}`
      : `C${last.x},${midY} ${x},${midY} ${x},${y}`;
  });
  return segments.join("");
}
