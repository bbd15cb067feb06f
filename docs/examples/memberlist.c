/* A member of a plain memberlist cluster; see docs/guides/memberlist.md.
 *
 *   memberlist META [KEY VALUE]...     for example: memberlist web start_join 10.0.0.7
 *
 * Prints one line per event. Reads one request per line, and leaves at the end of the input:
 *
 *   join ADDRESS | meta TEXT | state TEXT | broadcast KEY TEXT | send NAME TEXT | reliable NAME
 * TEXT
 */
#define _POSIX_C_SOURCE 200809L

#include <pthread.h>
#include <starling/starling.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static atomic_bool stopping;

static void print_event(const starling_event* event) {
  static const char* const changes[] = {[STARLING_MEMBER_JOIN] = "join",
                                        [STARLING_MEMBER_LEAVE] = "leave",
                                        [STARLING_MEMBER_FAILED] = "failed",
                                        [STARLING_MEMBER_UPDATE] = "update"};
  if (event->kind <= STARLING_MEMBER_UPDATE) {
    printf("%s %s %s\n", changes[event->kind], event->name, event->payload);
  } else if (event->kind == STARLING_MESSAGE) {
    printf("message %s\n", event->payload);
  } else if (event->kind == STARLING_PEER_STATE) {
    printf("state %s %s\n", event->flags & STARLING_EVENT_JOIN ? "join" : "periodic",
           event->payload);
  } else if (event->kind == STARLING_COMPLETE) {
    printf("done %s\n", event->result == STARLING_OK ? "ok" : event->name);
  }
}

static void* print_events(void* node) {
  starling_event event = {.size = sizeof event};
  while (!stopping) {
    if (starling_next_event(node, &event, 100) == 1) print_event(&event);
  }
  return NULL;
}

/* Removes the first word from `*text` and returns it. */
static const char* take_word(char** text) {
  const char* word = *text;
  *text += strcspn(*text, " ");
  if (**text != '\0') *(*text)++ = '\0';
  return word;
}

/* Returns 0 for an unknown request. */
static starling_request request(starling_node* node, char* text) {
  const char* verb = take_word(&text);
  if (strcmp(verb, "join") == 0) return starling_join(node, text);
  if (strcmp(verb, "meta") == 0) return starling_set_meta(node, text, strlen(text));
  if (strcmp(verb, "state") == 0) return starling_set_local_state(node, text, strlen(text));
  const char* name = take_word(&text);
  if (strcmp(verb, "broadcast") == 0)
    return starling_queue_broadcast(node, name, text, strlen(text));
  if (strcmp(verb, "send") == 0) return starling_send(node, name, text, strlen(text), 0);
  if (strcmp(verb, "reliable") == 0) return starling_send(node, name, text, strlen(text), 1);
  return 0;
}

int main(int argc, char** argv) {
  if (argc % 2 != 0) {
    fputs("usage: memberlist META [KEY VALUE]...\n", stderr);
    return 2;
  }
  setvbuf(stdout, NULL, _IOLBF, 0);
  starling_config* config = starling_config_new();
  starling_config_set(config, "protocol", "memberlist");
  starling_config_set_meta(config, argv[1], strlen(argv[1]));
  for (int i = 2; i < argc; i += 2) starling_config_set(config, argv[i], argv[i + 1]);
  starling_node* node;
  if (starling_start(config, &node) < 0) fprintf(stderr, "%s\n", starling_last_error());
  starling_config_free(config);
  pthread_t printer;
  if (node == NULL || pthread_create(&printer, NULL, print_events, node) != 0) return 1;

  char* line = NULL;
  for (size_t capacity = 0; getline(&line, &capacity, stdin) > 0;) {
    line[strcspn(line, "\n")] = '\0';
    const starling_request id = request(node, line);
    if (id <= 0) printf("done %s\n", id == 0 ? "unknown request" : starling_last_error());
  }
  free(line);
  stopping = 1;
  pthread_join(printer, NULL);
  return starling_stop(node, 30000) == STARLING_OK ? 0 : 1;
}
