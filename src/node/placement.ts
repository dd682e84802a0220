/** What a cluster loses with a host. */
import type { MemberConfig } from './config.ts';

/** Sentences for people: hosts without which the cluster stops, where there are several hosts. */
export function hostWarnings(members: readonly MemberConfig[]): readonly string[] {
  const hosts = [...new Set(members.map(({ host }) => host))];
  if (hosts.length === 1) return [];
  return hosts.flatMap((host) => {
    const here = members.filter((member) => member.host === host).length;
    // Then a majority of the acceptors is left, too.
    if (members.length - here >= majorityOf(members.length)) return [];
    return [
      `${here} of the voters of every range are on ${host}: the cluster stops when that host does`,
    ];
  });
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}
