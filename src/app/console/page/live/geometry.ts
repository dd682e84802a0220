/** The layout of the cluster diagram: node cards on an ellipse, with the first at the top. */

export interface Point {
  readonly x: number;
  readonly y: number;
}

export const CARD = { width: 104, height: 46 };

/** Space above and below the cards, for the text that lists a node's problems. */
const MARGIN = 22;
/** With more nodes than this, the ellipse grows and the cards are scaled down. */
const NODES_AT_FULL_SIZE = 7;

export interface Layout {
  readonly viewBox: string;
  readonly places: ReadonlyMap<number, Point>;
}

export function layoutOf(ids: readonly number[]): Layout {
  const growth = Math.max(1, ids.length / NODES_AT_FULL_SIZE);
  const across = 144 * growth;
  const down = (ids.length <= 3 ? 112 : 118) * growth;
  const points = ids.map((id, i): [number, Point] => {
    const angle = (2 * Math.PI * i) / ids.length;
    return [id, { x: across * Math.sin(angle), y: -down * Math.cos(angle) }];
  });
  const heights = points.map(([, { y }]) => y);
  const top = Math.min(-down, ...heights) - CARD.height / 2 - MARGIN;
  const bottom = Math.max(-down, ...heights) + CARD.height / 2 + MARGIN;
  const half = across + CARD.width / 2 + 4;
  return { viewBox: `${-half} ${top} ${2 * half} ${bottom - top}`, places: new Map(points) };
}

export function between(from: Point, to: Point, share: number): Point {
  return { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share };
}

/**
 * Returns the line segment between the edges of two cards, shifted `offset` to the right of the line between their
 * centers.
 */
export function segmentBetween(from: Point, to: Point, offset = 0): readonly [Point, Point] {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const inCard = Math.min(CARD.width / 2 / Math.abs(dx), CARD.height / 2 / Math.abs(dy), 0.5);
  const shift = offset / (Math.hypot(dx, dy) || 1);
  const at = (share: number): Point => {
    const { x, y } = between(from, to, share);
    return { x: x - dy * shift, y: y + dx * shift };
  };
  return [at(inCard), at(1 - inCard)];
}
