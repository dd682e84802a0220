/** The list of all patterns of `quorate bench no-retry`. */
import { BASIC_PATTERNS } from './basic-patterns.ts';
import { ORM_PATTERNS } from './orm-patterns.ts';
import type { Pattern } from './pattern.ts';

export const PATTERNS: readonly Pattern[] = [...BASIC_PATTERNS, ...ORM_PATTERNS];
