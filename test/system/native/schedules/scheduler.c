/* A depth-first search: each run repeats the choices of the last one, and changes the last that has an alternative. */
#include <stdio.h>
#include <stdlib.h>
#include <ucontext.h>
#include "scheduler.h"

#define TASKS_MAX 3
#define STEPS_MAX 2000

static struct task {
  ucontext_t context;
  void *(*run)(void *), *argument;
  int (*is_ready)(void *);
  void *ready_argument;
  int has_ended;
  char stack[256 << 10];
} tasks[TASKS_MAX];

static struct step {
  int choice, choices, task;
} steps[STEPS_MAX];

static ucontext_t scheduler;
static int task_count, current, step_count;

void fail(const char *reason) {
  printf("%s; threads ran in the order ", reason);
  for (int at = 0; at < step_count; at++) printf("%d", steps[at].task);
  printf("\n");
  exit(1);
}

void pause_until(int (*is_ready)(void *), void *argument) {
  tasks[current].is_ready = is_ready;
  tasks[current].ready_argument = argument;
  swapcontext(&tasks[current].context, &scheduler);
}

static void run_current(void) {
  tasks[current].run(tasks[current].argument);
  tasks[current].has_ended = 1;
}

int start_task(unsigned long *id, const void *attributes, void *(*run)(void *), void *argument) {
  if (task_count == TASKS_MAX) fail("too many threads");
  struct task *task = &tasks[task_count];
  task->run = run;
  task->argument = argument;
  task->is_ready = 0;
  task->has_ended = 0;
  getcontext(&task->context);
  task->context.uc_stack = (stack_t){.ss_sp = task->stack, .ss_size = sizeof task->stack};
  task->context.uc_link = &scheduler;
  makecontext(&task->context, run_current, 0);
  *id = task_count++;
  return 0;
}

static int has_ended(void *task) { return ((struct task *)task)->has_ended; }

int join_task(unsigned long id, void **result) {
  pause_until(has_ended, &tasks[id]);
  return 0;
}

static void *run_scenario(void *scenario) {
  ((void (*)(void))scenario)();
  return 0;
}

/* The first `replayed` steps keep their choices. Choice 0 continues the current thread if it can run. */
static void run_once(void (*scenario)(void), int replayed, int preemptions_left) {
  unsigned long first;
  task_count = current = step_count = 0;
  start_task(&first, 0, run_scenario, scenario);
  while (!tasks[first].has_ended) {
    int ready[TASKS_MAX], count = 0;
    for (int turn = 0; turn < task_count; turn++) {
      struct task *task = &tasks[(current + turn) % task_count];
      if (!task->has_ended && (!task->is_ready || task->is_ready(task->ready_argument))) ready[count++] = task - tasks;
    }
    if (count == 0) fail("every thread sleeps");
    if (step_count == STEPS_MAX) fail("the threads spin");
    struct step *step = &steps[step_count];
    int may_continue = ready[0] == current;
    if (step_count++ >= replayed) *step = (struct step){0, may_continue && preemptions_left == 0 ? 1 : count};
    if (may_continue && step->choice > 0) preemptions_left--;
    current = step->task = ready[step->choice];
    swapcontext(&scheduler, &tasks[current].context);
  }
}

long explore(void (*scenario)(void), int preemptions_max) {
  for (long runs = 1, replayed = 0;; runs++) {
    run_once(scenario, replayed, preemptions_max);
    replayed = step_count;
    while (replayed > 0 && ++steps[replayed - 1].choice == steps[replayed - 1].choices) replayed--;
    if (replayed == 0) return runs;
  }
}
