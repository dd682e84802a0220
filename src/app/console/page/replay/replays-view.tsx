/** The Replays tab: lets the user choose a simulator scenario, or a seed in a demo, and shows the player. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { About, ReplayRequest } from '../../api.ts';
import { unpackReplay } from '../../packed-replay.ts';
import type { Replay } from '../../replay.ts';
import { SCENARIOS, SEED_MAX, isScenario } from '../../replay.ts';
import { messageOf, post } from '../net/requests.ts';
import { Player } from './player.tsx';

type Outcome = { readonly replay: Replay } | { readonly failure: string };

export function ReplaysView({ about, isShown }: { about: About; isShown: boolean }) {
  const [request, setRequest] = useState<ReplayRequest>();
  const [isChoosing, setChoosing] = useState(true);
  const outcome = useReplay(request);
  const summary = useRef<HTMLElement>(null);
  const ask = (next: ReplayRequest): void => {
    // The pressed button is about to be hidden.
    summary.current?.focus();
    setRequest(next);
    setChoosing(false);
  };
  const choose = (scenario: string): void => {
    if (isScenario(scenario)) ask({ scenario });
  };
  const onSeed = (event: SubmitEvent): void => {
    event.preventDefault();
    ask({ seed: Number(new FormData(event.target as HTMLFormElement).get('seed')) });
  };
  return (
    <div class="replays">
      <details
        class="panel"
        open={isChoosing}
        onToggle={(event) => setChoosing(event.currentTarget.open)}
      >
        <summary ref={summary}>Choose a scenario</summary>
        <p class="faint">
          Each scenario runs Quorate’s code in a deterministic simulator. It does not affect this
          cluster.
        </p>
        <ul>
          {Object.entries(SCENARIOS).map(([name, title]) => (
            <li key={name}>
              <button onClick={() => choose(name)}>{title}</button>
            </li>
          ))}
        </ul>
        {about.isDemo && (
          <form class="tools" onSubmit={onSeed}>
            <label>
              Or simulate 30 seconds of random transactions and faults with seed{' '}
              <input name="seed" type="number" min={1} max={SEED_MAX} defaultValue="1" required />
            </label>
            <button>Simulate</button>
          </form>
        )}
      </details>
      <p role="status" class="faint" hidden={request === undefined || outcome !== undefined}>
        Running the simulation…{' '}
        {request && 'seed' in request && 'A random simulation can take several minutes.'}
      </p>
      {outcome && 'failure' in outcome && (
        <p class="alarm" role="alert">
          {outcome.failure}
        </p>
      )}
      {outcome && 'replay' in outcome && <Player replay={outcome.replay} isShown={isShown} />}
    </div>
  );
}

/** Requests a replay and polls for it. Returns undefined until this request has a result. */
function useReplay(request: ReplayRequest | undefined): Outcome | undefined {
  const [known, setKnown] = useState<{ request: ReplayRequest; outcome: Outcome }>();
  useEffect(() => {
    if (request === undefined) return undefined;
    let isWanted = true;
    const ask = async (): Promise<void> => {
      const answer = await post('/console/api/replay', request);
      if (!isWanted) return;
      if (answer.state === 'running') await ask();
      else setKnown({ request, outcome: { replay: unpackReplay(answer.replay) } });
    };
    ask().catch((error: unknown) => {
      if (isWanted) setKnown({ request, outcome: { failure: messageOf(error) } });
    });
    return () => (isWanted = false);
  }, [request]);
  return known?.request === request ? known?.outcome : undefined;
}
