/** Warns when the failure of a single host would stop the cluster. */
import type { MemberConfig } from './config.ts';

/**
 * Returns a warning for each host without which the remaining members are not a majority. A single-host cluster gets no
 * warning.
 */
export function hostWarnings(members: readonly MemberConfig[]): readonly string[] {
  const hosts = [...new Set(members.map(({ host }) => host))];
  if (hosts.length === 1) return [];
  return hosts.flatMap((host) => {
    const here = members.filter((member) => member.host === host).length;
    // If a majority of the members remains, so does a majority of the acceptors.
    if (members.length - here >= majorityOf(members.length)) return [];
    return [
      `${here} of the voters of every range are on ${host}: the cluster becomes unavailable if that host fails`,
    ];
  });
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
