/**
 * PostgreSQL's row lock modes, from weakest to strongest. Each mode conflicts with one more mode than the previous one:
 *
 *   key share      conflicts with                                     update
 *   share                                             no key update, update
 *   no key update                              share, no key update, update
 *   update                          key share, share, no key update, update
 */
const STRENGTHS = ['key share', 'share', 'no key update', 'update'] as const;
export type LockStrength = (typeof STRENGTHS)[number];

const RANK: Readonly<Record<LockStrength, number>> = {
  'key share': 0,
  share: 1,
  'no key update': 2,
  update: 3,
};

/** Checks whether two lock modes conflict, so that different transactions cannot hold them on the same row. */
export function excludes(one: LockStrength, other: LockStrength): boolean {
  return RANK[one] + RANK[other] >= STRENGTHS.length - 1;
}

/** Checks whether the `held` mode is at least as strong as `wanted`. */
export function includes(held: LockStrength | undefined, wanted: LockStrength): boolean {
  return held !== undefined && RANK[held] >= RANK[wanted];
}
