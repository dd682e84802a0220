/** The families of operators and functions (family.ts). */
import type { Family } from './family.ts';
import { NETWORK_FAMILY } from './network.ts';
import { RANGE_FAMILY } from './ranges.ts';

// prettier-ignore
export const FAMILIES: readonly Family[] = [
  NETWORK_FAMILY,
  RANGE_FAMILY,
];
