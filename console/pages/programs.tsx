import { useState } from "preact/hooks";
import { clientUrlOf, token } from "../api/server.ts";
import { type StreamFacts, type StreamName, streamPath } from "../api/streams.ts";
import { type Language, LANGUAGES, programOf } from "../text/programs.ts";
import { CopyButton } from "../ui/command.tsx";
import { useStore } from "../ui/store.ts";

/** Programs for following a stream, to copy. */
export function Programs({ name, facts }: { name: StreamName; facts: StreamFacts }) {
  const [language, setLanguage] = useState<Language>("curl");
  const hasToken = useStore(token) !== "";
  // The server refuses to start before a snapshot.
  const from = facts.snapshot ?? undefined;
  const program = programOf(language, clientUrlOf(streamPath(name)), hasToken, from);
  return (
    <>
      <h2>Follow it in a program</h2>
      <div class="programs">
        <div class="languages">
          <div class="choice" role="group" aria-label="Language">
            {LANGUAGES.map((one) => (
              <button
                key={one}
                type="button"
                aria-pressed={one === language}
                onClick={() => setLanguage(one)}
              >
                {one}
              </button>
            ))}
          </div>
          <CopyButton text={program} label="Copy the program" />
        </div>
        <pre class={language === "curl" ? "wrapped" : ""} tabIndex={0}>{program}</pre>
      </div>
    </>
  );
}
