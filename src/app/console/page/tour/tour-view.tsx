/** The guided tour's panel: the list of steps, the current step's narration so far, and a button to continue. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Prompt } from '../act/use-prompt.ts';
import type { SnapshotFeed } from '../live/snapshot-feed.ts';
import type { Login } from '../net/sql-session.ts';
import { Panel } from '../parts/panel.tsx';
import type { Line } from './guide.ts';
import type { Step } from './steps.ts';
import { STEPS } from './steps.ts';
import { CLOSED, Tour } from './tour.ts';

interface Props {
  readonly feed: SnapshotFeed;
  readonly nodeCount: number;
  readonly login: Login;
  readonly prompt: Prompt;
  readonly onChoose: (ranges: readonly number[]) => void;
}

export function TourView({ feed, nodeCount, login, prompt, onChoose }: Props) {
  const [{ step, phase, lines }, setState] = useState(CLOSED);
  const [tour] = useState(
    () =>
      new Tour({ feed, onChoose, onChange: (more) => setState((old) => ({ ...old, ...more })) }),
  );
  useEffect(() => void tour.removeEarlier(login), []);
  const story = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => story.current?.scrollTo(0, story.current.scrollHeight), [lines]);

  const isBusy = phase === 'playing' || phase === 'resting';
  const play = (chosen: Step): void => {
    if (prompt.mayDiscard('The tour stops nodes and cuts their links.'))
      void tour.play(chosen, login);
  };
  const choose = (chosen: Step): void => {
    if (isBusy) return;
    if (nodeCount >= chosen.nodesMin) play(chosen);
    else setState({ step: chosen, phase: 'needsNodes', lines: [tooFew(chosen, nodeCount)] });
  };
  const next = step && STEPS[STEPS.indexOf(step) + 1];
  const mainOf = (current: Step): [string, (() => void) | undefined] => {
    if (isBusy) return ['Continue', phase === 'resting' ? () => tour.goOn() : undefined];
    if (phase === 'broken') return ['Try again', () => choose(current)];
    if (phase === 'needsNodes') {
      return ['Add nodes', current.nodesMin === 5 ? () => play(current) : undefined];
    }
    return next ? ['Next step', () => choose(next)] : ['Finish', () => void tour.close()];
  };
  const [words, onMain] = step ? mainOf(step) : [];
  const steps = STEPS.map((each, i) => (
    <button
      key={each.title}
      aria-pressed={each === step}
      aria-disabled={isBusy && each !== step}
      onClick={() => choose(each)}
    >
      <b>{i + 1}</b> {each.title}
    </button>
  ));
  return (
    <Panel title="Tour" name={`tour ${phase}`} tools={<div class="tools">{steps}</div>}>
      <div class="tour-body" hidden={step === undefined && lines.length === 0}>
        <div ref={story} class="story" role="log" aria-label="Tour narration" tabIndex={0}>
          {phase === 'playing' && lines.length === 0 && (
            <p class="waiting">Preparing the example table…</p>
          )}
          {lines.map(({ kind, text, aside }) => (
            <p key={text} class={kind}>
              {kind === 'sql' ? <code>{text}</code> : text} <span class="faint">{aside}</span>
            </p>
          ))}
        </div>
        <div class="tour-buttons" hidden={step === undefined}>
          <button class="primary" aria-disabled={onMain === undefined} onClick={onMain}>
            {words}
          </button>
          <button onClick={() => (isBusy ? tour.stop() : void tour.close())}>
            {isBusy ? 'Stop' : 'Close'}
          </button>
        </div>
      </div>
    </Panel>
  );
}

function tooFew({ nodesMin }: Step, nodeCount: number): Line {
  const how =
    nodesMin === 5
      ? '“Add nodes” grows this demo permanently to five nodes, with five replicas of each range. Or start'
      : 'Start';
  return {
    kind: 'narration',
    text: `This step needs ${nodesMin} nodes, but the cluster has ${nodeCount}. ${how} another demo: quorate demo --nodes ${nodesMin} --data DIR`,
  };
}
