export { LeapingClock } from "../../engine/io/leaping_clock.ts";
