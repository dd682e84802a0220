import { expect, it } from 'vitest';
import { nodeId } from '../../../../base/ids.ts';
import { MESSAGES } from '../../../../cluster/protocol/peer-messages.ts';
import { deadlockCasts } from '../../../../cluster/protocol/version-5.ts';
import type { Transport } from '../../../../cluster/transport/transport.ts';

it('sends a deadlock message through a third node only if its gateway is unreachable', () => {
  const sent: unknown[] = [];
  const relays = new Map<number, (body: unknown) => void>();
  const castsOf = (self: number, reachable: readonly number[]): ReturnType<typeof deadlockCasts> =>
    deadlockCasts({
      isUp: (node: number) => reachable.includes(node),
      peersUp: () => reachable,
      register: (_: unknown, handler: (body: unknown) => void) => relays.set(self, handler),
      cast: (to: number, message: { name: string }, body: unknown) => {
        if (message === MESSAGES.deadlockRelay) relays.get(to)?.(body);
        else sent.push([self, to, message.name, body]);
      },
    } as unknown as Transport);
  const cast = castsOf(1, [2]);
  castsOf(2, [1, 3]);

  const body = { rest: [], length: 2, wait: 7 };
  cast(nodeId(2), MESSAGES.deadlockConfirm, body);
  cast(nodeId(3), MESSAGES.deadlockConfirm, body);
  expect(sent).toEqual([
    [1, 2, 'deadlock.confirm', body],
    [2, 3, 'deadlock.confirm', body],
  ]);
});
