/**
 * A model of sequence loans (TXN-37), which commit-protocol.mjs runs beside its own. Nodes take values of one sequence,
 * from its leader or from a loan. Messages are delayed or lost, clock rates differ by up to 8%, the sequence is set
 * forward, and its leader changes. A call must return a higher value than every call that had finished when it began.
 */
import { Sim } from './sim.mjs';

export const LOAN_RULES = {
  loanRecall: 'the leader hands out no value before the borrower has stopped, or the loan has expired',
  loanExpiry: 'the borrower stops after 90% of the duration of the loan, counted from before its request',
  loanWrites: 'a write to the sequence waits until the loan has ended',
  loanLease: 'a loan ends within the lease of its leader',
  loanTransfer: 'a leadership transfer waits until the loan has ended',
};

const LEASE = 200, VALUES = 8;

/** Returns the violation that a run has found, or null. */
export function checkLoans(seed, rules) {
  const sim = new Sim(seed), r = sim.rand, send = (fn) => { if (!r.chance(0.1)) sim.net(fn); };
  let leader = { last: 0, loan: null, leaseUntil: Infinity }, highest = 0, violation = null;
  const finish = (value, floor) => { if (value <= floor) violation ??= `the sequence returned ${value} after ${floor}`; highest = Math.max(highest, value); };
  const end = (at, loan, used) => { if (at.loan === loan) { at.loan = null; if (at.last === loan.first + VALUES - 1) at.last = loan.first + used - 1; } };
  /** Runs `fn` at the current leader, once that has no loan or `rule` is off. */
  const atLeader = (rule, fn) => {
    const at = leader, { loan } = at;
    if (sim.now >= at.leaseUntil) return sim.at(10, () => atLeader(rule, fn));
    if (loan && sim.now >= loan.until) end(at, loan, VALUES);
    if (!at.loan || !rules[rule]) return fn(at);
    if (!loan.isRecalled) send(() => { loan.isOver = true; send(() => end(at, loan, loan.used)); });
    loan.isRecalled = true;
    sim.at(10, () => atLeader(rule, fn));
  };
  const succeed = (old) => { if (leader === old) leader = { last: old.last + 100, loan: null, leaseUntil: Infinity }; };   // skips the reserve

  const nextval = (loan) => {
    const floor = highest, isLive = loan?.first && !loan.isOver && loan.used < VALUES;
    if (isLive && (!rules.loanExpiry || (sim.now - loan.asked) * loan.rate < 0.9 * loan.duration)) return finish(loan.first + loan.used++, floor);
    send(() => atLeader('loanRecall', (at) => { const value = ++at.last; send(() => finish(value, floor)); }));
  };
  const block = () => {
    const loan = { asked: sim.now, rate: r.int(92, 108) / 100, used: 0 }, lender = leader;
    send(() => {
      if (lender.loan || sim.now >= lender.leaseUntil) return;
      const duration = rules.loanLease ? Math.min(LEASE, lender.leaseUntil - sim.now) : LEASE, first = lender.last + 1;
      lender.loan = Object.assign(loan, { until: sim.now + duration, duration });
      lender.last += VALUES;
      sim.net(() => { loan.isGranted = true; });
      loan.first = first;
    });
    let at = 0;
    for (let i = 0; i < 3; i++) sim.at(at += r.int(10, 120), () => nextval(loan.isGranted ? loan : undefined));
    sim.at(at + 1, () => { loan.isOver = true; send(() => end(lender, loan, loan.used)); });
  };
  const some = (n, fn) => { for (let i = 0; i < n; i++) sim.at(r.int(0, 1500), fn); };
  some(5, block);
  some(6, () => nextval());
  some(1, () => atLeader('loanWrites', (at) => finish(at.last += 50, 0)));
  some(1, () => atLeader('loanTransfer', (at) => { at.leaseUntil = sim.now; succeed(at); }));
  // A partitioned leader keeps the rest of its lease, which is at least as long as any loan that it has rightly granted.
  some(1, () => {
    const old = leader; if (old.leaseUntil < Infinity) return;
    old.leaseUntil = Math.max(sim.now + r.int(0, LEASE), rules.loanLease ? (old.loan?.until ?? 0) : 0);
    sim.at(old.leaseUntil - sim.now, () => succeed(old));
  });
  sim.run(20000);
  return violation;
}
