/** Helpers for tasks that are measured on both Quorate and PostgreSQL with two standbys. */
import type { Target } from '../driver/target.ts';
import { whyNoPostgres } from '../peers/postgres.ts';
import type { BenchmarkTarget, Limits } from './benchmark-target.ts';
import type { Resources } from './resources.ts';

export const SIDES = ['quorate', 'postgres'] as const;
export type Side = (typeof SIDES)[number];

export function targetOf(resources: Resources, side: Side): Promise<Target> {
  return side === 'quorate' ? resources.quorate() : resources.postgres(2, '');
}

export function cellName(work: string, side: Side): string {
  return `${work}, ${side}`;
}

export interface ComparedTask {
  readonly name: string;
  readonly title: string;
  readonly limits: Limits | undefined;
  /** Returns the reason why the task cannot run on this machine. Omit it if the task needs only PostgreSQL. */
  readonly missing?: (() => string | undefined) | undefined;
}

export function benchmarkTargetOf({ name, title, limits, missing }: ComparedTask): BenchmarkTarget {
  return {
    name,
    title,
    limits,
    peer: 'PostgreSQL ANY 1',
    unit: 'microseconds',
    ours: cellName(name, 'quorate'),
    theirs: cellName(name, 'postgres'),
    missing: () => missing?.() ?? whyNoPostgres(),
  };
}

/** Returns a target that compares rates instead of times. */
export function throughputTargetOf(task: ComparedTask): BenchmarkTarget {
  return {
    ...benchmarkTargetOf(task),
    peer: 'PostgreSQL ANY 1, read committed',
    unit: 'per second',
  };
}
