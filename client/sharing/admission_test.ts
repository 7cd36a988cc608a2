import assert from "node:assert/strict";
import { type Admission, type AdmissionFacts, admissionOf } from "./admission.ts";

/** The first reader of a new client. */
const FIRST: AdmissionFacts = {
  isForSignals: false,
  isShared: false,
  hasIncarnation: true,
  isBusy: false,
  isPaused: false,
  isProven: false,
  isCrowded: false,
  isWary: false,
  hasOpenResponse: false,
};

Deno.test("admissionOf() lets readers poll until a shared response is needed or proven", () => {
  const cases: [Partial<AdmissionFacts>, Admission][] = [
    [{}, "poll"],
    [{ isBusy: true }, "try"],
    [{ isBusy: true, isShared: true }, "poll"],
    [{ isProven: true }, "join"],
    [{ isProven: true, isShared: true }, "wait"],
    [{ isCrowded: true }, "join"],
    [{ isCrowded: true, isPaused: true }, "poll"],
    [{ isCrowded: true, hasIncarnation: false }, "poll"],
    [{ isCrowded: true, isWary: true }, "try"],
    [{ isCrowded: true, isWary: true, hasOpenResponse: true }, "poll"],
    [{ isCrowded: true, isWary: true, isShared: true }, "poll"],
    [{ isForSignals: true, isPaused: true }, "join"],
    [{ isForSignals: true, isShared: true }, "wait"],
  ];
  for (const [facts, expected] of cases) {
    assert.equal(admissionOf({ ...FIRST, ...facts }), expected, JSON.stringify(facts));
  }
});
