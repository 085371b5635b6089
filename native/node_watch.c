/*
 * Calls JavaScript in every turn of the runtime's event loop in which a descriptor is readable.
 *
 *   Node.js   its own loop polls the descriptor (libuv)
 *   Deno      a thread polls it and wakes the loop; Deno's copy of uv_poll starts a thread for each event
 */
#include "node_api.h"

#if HAS_THREADS

extern i32 napi_create_reference(env_t, value_t, u32, void **) IMPORTED;
extern i32 napi_get_reference_value(env_t, void *, value_t *) IMPORTED;
extern i32 napi_delete_reference(env_t, void *) IMPORTED;
extern i32 napi_open_handle_scope(env_t, void **) IMPORTED;
extern i32 napi_close_handle_scope(env_t, void *) IMPORTED;
extern i32 napi_make_callback(env_t, void *, value_t, value_t, u64, const value_t *, value_t *) IMPORTED;
extern i32 napi_get_uv_event_loop(env_t, void **) IMPORTED;
extern i32 napi_add_async_cleanup_hook(env_t, void (*)(void *, void *), void *, void **) IMPORTED;
extern i32 napi_remove_async_cleanup_hook(void *) IMPORTED;
extern i32 uv_poll_init(void *, void *, i32) IMPORTED;
extern i32 uv_poll_start(void *, i32, void (*)(void *, i32, i32)) IMPORTED;
extern void uv_close(void *, void (*)(void *)) IMPORTED;
extern void uv_ref(void *) IMPORTED;
extern void uv_unref(void *) IMPORTED;
extern i32 napi_create_string_latin1(env_t, const char *, u64, value_t *) IMPORTED;
extern i32 napi_add_env_cleanup_hook(env_t, void (*)(void *), void *) IMPORTED;
extern i32 napi_remove_env_cleanup_hook(env_t, void (*)(void *), void *) IMPORTED;
extern i32 napi_create_threadsafe_function(env_t, value_t, value_t, value_t, u64, u64, void *,
                                           void (*)(env_t, void *, void *), void *,
                                           void (*)(env_t, value_t, void *, void *), void **) IMPORTED;
extern i32 napi_call_threadsafe_function(void *, void *, i32) IMPORTED;
extern i32 napi_release_threadsafe_function(void *, i32) IMPORTED;
extern i32 napi_ref_threadsafe_function(env_t, void *) IMPORTED;
extern i32 napi_unref_threadsafe_function(env_t, void *) IMPORTED;

#define READABLE 1 /* UV_READABLE and POLLIN */

struct poll_entry {
  i32 fd;
  short events, found;
};

struct watch {
  u64 poll[128]; /* a uv_poll_t, which has 160 bytes in libuv 1 */
  env_t env;
  i32 fd, is_closing;
  /* With libuv. */
  void *callback, *cleanup;
  /* Thread mode: the thread polls only while `is_armed`, and the eventfd `stop` wakes it for shutdown. */
  void *wake_loop;
  thread_id thread;
  i32 is_armed, stop, is_hooked;
};

static void free_watch(struct watch *watch) { call(SYS_MUNMAP, (i64)watch, sizeof *watch, 0, 0, 0, 0); }

/* --- With libuv --------------------------------------------------------------------------------------- */

static void poll_is_readable(void *poll, i32 status, i32 events) {
  struct watch *watch = poll;
  env_t env = watch->env;
  value_t callback, result;
  void *scope;
  if (watch->is_closing) return;
  napi_open_handle_scope(env, &scope);
  napi_get_reference_value(env, watch->callback, &callback);
  napi_make_callback(env, 0, callback, callback, 0, 0, &result);
  napi_close_handle_scope(env, scope);
}

static void poll_is_closed(void *poll) {
  napi_remove_async_cleanup_hook(((struct watch *)poll)->cleanup);
  free_watch(poll);
}

/* Also runs when a Worker exits, because Node.js aborts if a loop is closed with an open handle. */
static void close_poll(void *cleanup, void *poll) {
  struct watch *watch = poll;
  if (watch->is_closing) return;
  watch->is_closing = 1;
  napi_delete_reference(watch->env, watch->callback);
  uv_close(watch, poll_is_closed);
}

/* Returns 0 or -errno. On failure the watch is freed. */
static i64 start_poll(struct watch *watch, value_t callback) {
  void *loop = 0;
  i64 result;
  napi_get_uv_event_loop(watch->env, &loop);
  result = uv_poll_init(loop, watch, watch->fd);
  if (result < 0) {
    free_watch(watch);
    return result;
  }
  napi_create_reference(watch->env, callback, 1, &watch->callback);
  napi_add_async_cleanup_hook(watch->env, close_poll, watch, &watch->cleanup);
  result = uv_poll_start(watch, READABLE, poll_is_readable);
  if (result < 0) close_poll(0, watch);
  return result;
}

/* --- With a thread ------------------------------------------------------------------------------------ */

static void *run_watcher(void *argument) {
  struct watch *watch = argument;
  name_thread("millrace-watch");
  for (;;) {
    struct poll_entry entries[2] = {{watch->fd, READABLE, 0}, {watch->stop, READABLE, 0}};
    while (!LOAD(watch->is_armed)) call(SYS_FUTEX, (i64)&watch->is_armed, FUTEX_WAIT_PRIVATE, 0, 0, 0, 0);
    call(SYS_PPOLL, (i64)entries, 2, 0, 0, 0, 0);
    STORE(watch->is_armed, 0);
    if (LOAD(watch->is_closing)) return 0;
    napi_call_threadsafe_function(watch->wake_loop, 0, 0);
  }
}

static void arm_watcher(struct watch *watch) {
  STORE(watch->is_armed, 1);
  call(SYS_FUTEX, (i64)&watch->is_armed, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
}

/* While the descriptor stays readable, the loop reschedules this callback itself and the thread sleeps. */
static void watcher_woke_loop(env_t env, value_t callback, void *context, void *unused) {
  struct watch *watch = context;
  struct poll_entry entry;
  i64 no_wait[2] = {0, 0};
  value_t result;
  if (!env || watch->is_closing) return;
  napi_make_callback(env, 0, callback, callback, 0, 0, &result);
  if (watch->is_closing) return;
  entry = (struct poll_entry){watch->fd, READABLE, 0};
  if (call(SYS_PPOLL, (i64)&entry, 1, (i64)no_wait, 0, 0, 0) > 0) napi_call_threadsafe_function(watch->wake_loop, 0, 0);
  else arm_watcher(watch);
}

/* Also runs when a Worker exits. */
static void stop_watcher(void *argument) {
  struct watch *watch = argument;
  u64 one = 1;
  STORE(watch->is_closing, 1);
  call(SYS_WRITE, watch->stop, (i64)&one, sizeof one, 0, 0, 0);
  arm_watcher(watch);
  if (watch->thread) join_thread(watch->thread);
  call(SYS_CLOSE, watch->stop, 0, 0, 0, 0, 0);
}

/* When a Worker exits, the cleanup hook may run after this, so the watch then stays mapped. */
static void watcher_is_released(env_t env, void *watch, void *unused) {
  if (!((struct watch *)watch)->is_hooked) free_watch(watch);
}

static void close_watcher(struct watch *watch) {
  napi_remove_env_cleanup_hook(watch->env, stop_watcher, watch);
  stop_watcher(watch);
  watch->is_hooked = 0;
  napi_release_threadsafe_function(watch->wake_loop, 0);
}

/* Returns 0 or -errno. On failure the watch is freed. */
static i64 start_watcher(struct watch *watch, value_t callback) {
  value_t name;
  i64 result = call(SYS_EVENTFD, 0, SOCK_CLOEXEC, 0, 0, 0, 0);
  if (result < 0) {
    free_watch(watch);
    return result;
  }
  watch->stop = (i32)result;
  watch->is_armed = 1;
  napi_create_string_latin1(watch->env, "millrace", 8, &name);
  napi_create_threadsafe_function(watch->env, callback, 0, name, 0, 1, watch, watcher_is_released, watch,
                                  watcher_woke_loop, &watch->wake_loop);
  napi_add_env_cleanup_hook(watch->env, stop_watcher, watch);
  watch->is_hooked = 1;
  result = start_thread(&watch->thread, run_watcher, watch);
  if (result < 0) close_watcher(watch);
  return result;
}

/* --- For JavaScript ----------------------------------------------------------------------------------- */

/* (fd, callback, 1 for a thread) -> a handle, or -errno. */
static value_t watch_descriptor(env_t env, void *info) {
  value_t arguments[3];
  i64 result = call(SYS_MMAP, 0, sizeof(struct watch), PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  struct watch *watch = (struct watch *)result;
  if (result < 0) return number_value(env, (double)result);
  take_arguments(env, info, 3, arguments);
  watch->env = env;
  watch->fd = (i32)number_of(env, arguments[0]);
  result = (number_of(env, arguments[2]) ? start_watcher : start_poll)(watch, arguments[1]);
  return number_value(env, (double)(result < 0 ? result : (i64)watch));
}

/* (handle, 1 or 0): whether it keeps the process alive. */
static value_t hold(env_t env, void *info) {
  value_t arguments[2];
  struct watch *watch;
  i32 is_held;
  take_arguments(env, info, 2, arguments);
  watch = (struct watch *)(i64)number_of(env, arguments[0]);
  is_held = number_of(env, arguments[1]) != 0;
  if (watch->wake_loop) (is_held ? napi_ref_threadsafe_function : napi_unref_threadsafe_function)(env, watch->wake_loop);
  else (is_held ? uv_ref : uv_unref)(watch);
  return 0;
}

/* The descriptor may be closed when this has returned. */
static value_t unwatch(env_t env, void *info) {
  value_t handle;
  struct watch *watch;
  take_arguments(env, info, 1, &handle);
  watch = (struct watch *)(i64)number_of(env, handle);
  if (watch->wake_loop) close_watcher(watch);
  else close_poll(0, watch);
  return 0;
}

#endif
