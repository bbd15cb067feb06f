/* Two managed nodes form an encrypted cluster on loopback, then exchange an event and a KV write.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <starling/starling.h>

static void require(int condition, const char* step) {
  if (condition) return;
  fprintf(stderr, "smoke: %s failed: %s\n", step, starling_last_error());
  exit(1);
}

static starling_node* start(const char* name, const char* seed) {
  starling_config* config = starling_config_new();
  starling_config_set(config, "node_name", name);
  starling_config_set(config, "bind", "127.0.0.1:0");
  starling_config_set(config, "encrypt_key", "AAECAwQFBgcICQoLDA0ODw==");
  starling_config_enable_kv(config);
  if (seed) starling_config_set(config, "start_join", seed);
  starling_node* node;
  require(starling_start(config, &node) == STARLING_OK, "start");
  starling_config_free(config);
  return node;
}

static starling_event await(starling_node* node, starling_event_kind kind, const char* name) {
  starling_event event = {.size = sizeof event};
  do {
    require(starling_next_event(node, &event, 120000) == 1, name);
  } while (event.kind != kind || strcmp(event.name, name) != 0);
  return event;
}

int main(void) {
  starling_node* one = start("one", NULL);
  starling_address address;
  char seed[STARLING_ADDRESS_TEXT_BYTES];
  starling_local_address(one, &address);
  starling_address_format(&address, seed, sizeof seed);
  starling_node* two = start("two", seed);
  await(one, STARLING_MEMBER_JOIN, "two");
  await(two, STARLING_MEMBER_JOIN, "one");

  /* Bytes above 127, because char is unsigned on Arm. */
  const char payload[] = "\x7f\x80\xff";
  require(starling_broadcast(one, "deploy", payload, strlen(payload), NULL) > 0, "broadcast");
  require(strcmp(await(two, STARLING_USER_EVENT, "deploy").payload, payload) == 0, "payload");
  require(starling_kv_set(one, "color", payload, strlen(payload), 0) == STARLING_OK, "set");
  require(strcmp(await(two, STARLING_KV_SET, "color").payload, payload) == 0, "value");

  starling_stop(two, 0);
  starling_stop(one, 0);
  return 0;
}
