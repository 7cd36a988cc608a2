import { platform } from "@ursula/client";
// @ts-types="@types/react"
import { useEffect, useLayoutEffect } from "react";

/**
 * An effect that runs before the ordinary effects of children, which may already use the new
 * arguments of a hook. React 18 warns about `useLayoutEffect()` on a server.
 */
export const useCommitEffect: typeof useEffect = "document" in globalThis || platform.isApp()
  ? useLayoutEffect
  : useEffect;
