/** The Live tab: shows the running cluster as it changes, with the fault controls, the tour and the SQL prompt. */
import { useState } from 'preact/hooks';
import type { Fault } from '../../api.ts';
import type { ClusterSnapshot } from '../../cluster-snapshot.ts';
import { FaultsView, NoFaultsView, toggleOf } from '../act/faults-view.tsx';
import { PromptView } from '../act/prompt-view.tsx';
import { get, messageOf, post } from '../net/requests.ts';
import { useReport } from '../net/use-report.ts';
import type { ViewProps } from '../view-props.ts';
import { usePoll } from '../net/use-poll.ts';
import { Alarm } from '../parts/alarm.tsx';
import { TourView } from '../tour/tour-view.tsx';
import { SnapshotFeed } from './snapshot-feed.ts';
import { SnapshotView } from './snapshot-view.tsx';
import type { PausedHistory } from './time-bar.tsx';
import { TimeBar } from './time-bar.tsx';

/** Polling intervals. A node is polled less often than the demo process, because it also serves clients. */
const EVERY_MS = { node: 500, demo: 250, slowMotion: 100 };
const OWNERS_EVERY_MS = 1000;

export function LiveView(view: ViewProps) {
  const { about, isShown, login } = view;
  const [feed] = useState(() => new SnapshotFeed());
  const [latest, setLatest] = useState<ClusterSnapshot>();
  const [held, setHeld] = useState<PausedHistory>();
  const [chosen, setChosen] = useState<readonly number[]>([]);
  const [outcome, setOutcome] = useState<{ text: string; isRefused: boolean }>();
  const isAtDemo = about.isDemo && about.node === undefined;
  const isSlow = (latest?.delayMs ?? 0) > 0;
  const everyMs = EVERY_MS[isSlow ? 'slowMotion' : isAtDemo ? 'demo' : 'node'];
  const failure = usePoll(
    () => get('/console/api/picture', chosen.length > 0 ? `?look=${chosen.join()}` : ''),
    (snapshot) => {
      feed.add(snapshot);
      setLatest(snapshot);
    },
    isShown ? everyMs : undefined,
    chosen.join(),
  );
  const hasTransactions = held === undefined && (latest?.transactions.length ?? 0) > 0;
  const sessions = useReport(
    'transactions',
    { ...view, isShown: isShown && hasTransactions },
    { everyMs: OWNERS_EVERY_MS },
  );
  const snapshot = held?.pictures[held.at] ?? latest;
  if (snapshot === undefined) return <Alarm failure={failure} isOld={false} />;

  const cause = async (faults: readonly Fault[]): Promise<void> => {
    setHeld(undefined);
    try {
      const texts: string[] = [];
      for (const fault of faults) texts.push((await post('/console/api/fault', fault)).text);
      setOutcome({ text: texts.join(' '), isRefused: false });
    } catch (error) {
      setOutcome({ text: messageOf(error), isRefused: true });
    }
  };
  const onFaults = (faults: readonly Fault[]): void => void cause(faults);
  const choose = (ranges: readonly number[]): void => {
    setHeld(undefined);
    setChosen(ranges);
  };
  const nodes = about.node === undefined ? snapshot.nodes.map(({ id }) => id) : [about.node];
  return (
    <div class={failure === undefined ? undefined : 'old'}>
      <Alarm failure={failure} isOld />
      <SnapshotView
        picture={snapshot}
        chosen={chosen}
        onChoose={choose}
        owners={sessions.needsLogin ? 'log in' : sessions.data?.owners}
        isMoving={held === undefined && !matchMedia('(prefers-reduced-motion: reduce)').matches}
        onLink={isAtDemo ? (link) => onFaults([toggleOf(snapshot, link)]) : undefined}
        nodeTools={
          <TimeBar
            held={held}
            onHold={() => setHeld({ pictures: feed.recent, at: feed.recent.length - 1 })}
            onMove={setHeld}
            isSlow={isSlow}
            onSlow={isAtDemo ? (isOn) => onFaults([{ kind: 'slowMotion', isOn }]) : undefined}
          />
        }
        underNodes={
          isAtDemo ? (
            <FaultsView picture={snapshot} outcome={outcome} onFaults={onFaults} />
          ) : (
            <NoFaultsView about={about} />
          )
        }
        underLogs={
          <>
            {isAtDemo && (
              <TourView
                feed={feed}
                nodeCount={nodes.length}
                login={login}
                prompt={view.prompt}
                onChoose={choose}
              />
            )}
            <PromptView view={view} nodes={nodes} />
          </>
        }
      />
    </div>
  );
}
