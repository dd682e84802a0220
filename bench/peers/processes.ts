/** Reads the resource usage of multi-process servers from /proc. The results are undefined on systems without /proc. */
import fs from 'node:fs';
import { cpuSecondsOf } from '../driver/observe.ts';

/**
 * Returns the CPU seconds of a process and its running children. Children that have exited are not counted, so the sum
 * can decrease.
 */
export function treeCpuSeconds(pid: number): number | undefined {
  const own = cpuSecondsOf(pid);
  if (own === undefined) return undefined;
  return childrenOf(pid).reduce((sum, child) => sum + (cpuSecondsOf(child) ?? 0), own);
}

export function childrenOf(pid: number): number[] {
  try {
    const text = fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
    return text.trim().split(/\s+/).filter(Boolean).map(Number);
  } catch {
    return [];
  }
}
