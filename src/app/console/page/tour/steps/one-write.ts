/** The first step of the tour: a single write is replicated to every replica's log. */
import type { Bank } from '../bank.ts';
import { warmUp, whenSettled, write } from '../bank.ts';
import type { Guide } from '../guide.ts';

export async function oneWrite(guide: Guide, bank: Bank): Promise<void> {
  const { followers } = await warmUp(guide, bank);
  const count = followers.length + 1;
  guide.narrate(
    `Ada’s account is a row in range ${bank.ada}, which Raft replicates to ${count} nodes. The leader appends each write to its log ` +
      'and sends the entry to the followers. The entry is committed when a quorum (a majority of the replicas) has it on disk.',
  );
  guide.narrate(
    'Watch the logs in slow motion: an entry turns from yellow to green when the replica learns that it is committed. ' +
      'Outlined entries are internal. For example, “ceil” reserves timestamps for reads.',
  );
  await guide.waitForUser();
  await guide.injectFault({ kind: 'slowMotion', isOn: true });
  const { leader, lastIndex } = await whenSettled(guide, bank.ada);
  const { index } = await write(guide, bank, { node: leader, lastIndex }, 110);
  guide.narrate(
    `Entry ${index} is committed in all ${count} logs. The leader committed it once a quorum had acknowledged it, ` +
      'and then sent the new commit index to the followers. Press “Freeze” to step back through these events.',
    'seen',
  );
}
