/* Runs threads as coroutines, in every order that needs at most a given number of preemptions. */

/* Lets another thread run, and continues only when `is_ready(argument)` holds. Null: always. */
void pause_until(int (*is_ready)(void *), void *argument);

/* These replace pthread_create and pthread_join. */
int start_task(unsigned long *id, const void *attributes, void *(*run)(void *), void *argument);
int join_task(unsigned long id, void **result);

/* Prints the reason and the schedule, and exits with code 1. */
void fail(const char *reason);

/* Runs the scenario once for each schedule, and returns their number. */
long explore(void (*scenario)(void), int preemptions_max);
