/** Plays one tour step, starting and ending with a healthy cluster. The step's faults are reset however it ends. */
import { messageOf, post, postAndForget } from '../net/requests.ts';
import { openBank } from './bank.ts';
import type { GuidePorts } from './guide.ts';
import { Guide } from './guide.ts';
import { isHealthy } from './observations.ts';
import type { Step } from './steps.ts';

const RESET = { kind: 'reset' } as const;

/** Returns true if the step ran to completion, and false if it failed or was stopped. */
export async function playStep(step: Step, table: string, ports: GuidePorts): Promise<boolean> {
  const guide = new Guide(ports);
  const onLeave = (): void => postAndForget('/console/api/fault', RESET);
  const heal = async (): Promise<number> => {
    await post('/console/api/fault', RESET);
    return guide.until(
      'the cluster to become healthy',
      (snapshot) => isHealthy(snapshot) && snapshot.nodes[0]?.id,
    );
  };
  addEventListener('pagehide', onLeave);
  try {
    const bank = await openBank(guide, await heal(), table);
    guide.show([bank.ada]);
    await step.play(guide, bank);
    await heal();
    return true;
  } catch (error) {
    const after = await post('/console/api/fault', RESET).then(
      () => 'All faults have been cleared.',
      (failure: unknown) => `Could not clear the faults: ${messageOf(failure)}.`,
    );
    if (ports.signal.aborted) guide.narrate(`Stopped. ${after}`);
    else guide.narrate(`${messageOf(error)} ${after}`, 'failed');
    return false;
  } finally {
    guide.closeSessions();
    await guide.cleanUp().catch((error: unknown) => {
      guide.narrate(`Could not clean up after the step. ${messageOf(error)}`, 'failed');
    });
    removeEventListener('pagehide', onLeave);
  }
}
