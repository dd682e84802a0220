/** What a picture says of the links between its nodes. */
import type { Link, Picture } from '../../picture.ts';

/** `silent`: nobody has cut it, as far as is known, and its ends do not hear each other. */
export type LinkState = 'open' | 'cut' | 'silent';

export function linksOf({ nodes }: Picture): Link[] {
  return nodes.flatMap((a, i) => nodes.slice(i + 1).map((b): Link => [a.id, b.id]));
}

export function isCut({ cuts }: Picture, [a, b]: Link): boolean {
  return cuts.some((cut) => cut[0] === a && cut[1] === b);
}

export function stateOfLink(picture: Picture, link: Link): LinkState {
  if (isCut(picture, link)) return 'cut';
  const [a, b] = link;
  const hears = (id: number, other: number): boolean =>
    picture.nodes.some((node) => node.id === id && node.hears.includes(other));
  const isUnknown = (id: number): boolean =>
    picture.nodes.some((node) => node.id === id && node.state === 'unknown');
  // Of one that says nothing, the other's word is taken.
  const isOpenFrom = (id: number, other: number): boolean =>
    hears(id, other) && (hears(other, id) || isUnknown(other));
  return isOpenFrom(a, b) || isOpenFrom(b, a) ? 'open' : 'silent';
}
