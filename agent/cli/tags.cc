#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct TagsFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::vector<std::string> set_pairs;
  std::vector<std::string> delete_keys;
  std::string member;
  FlagSet flags() {
    FlagSet set;
    set.list({"set", "key=value", "Set a tag. May be repeated."}, set_pairs);
    set.list({"delete", "key", "Delete a tag. May be repeated."}, delete_keys);
    set.text({"member", "name",
              "Change the tags of this hosted member instead of the\n"
              "agent's own."},
             member);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help tags_help() {
  TagsFlags options;
  return help_text("tags [options]", "  Changes the tags of a running agent.\n", options.flags());
}

int run_tags(std::span<const std::string> arguments, Console& console) {
  TagsFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, tags_help(), console);
  if (!positional) return positional.error();
  if (options.set_pairs.empty() && options.delete_keys.empty()) {
    return refuse(
        console.as_serf && !console.json ? "" : "At least one of -set or -delete must be specified",
        tags_help(), console);
  }
  const auto tags = parse_tags(options.set_pairs);
  if (!tags) return console.fail("Error: " + tags.error());
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;
  const auto done =
      options.member.empty()
          ? client->call(TagsRequest{.tags = *tags, .delete_tags = options.delete_keys})
          : client->call(MemberTagsRequest{
                .member = options.member, .tags = *tags, .delete_tags = options.delete_keys});
  if (!done) {
    return console.fail("Error setting tags: " + done.error().text);
  }
  if (options.format.json()) {
    print_json(console.out,
               {{"member", options.member}, {"set", *tags}, {"deleted", options.delete_keys}});
    return 0;
  }
  console.out << "Successfully updated " << (options.member.empty() ? "agent" : options.member)
              << " tags\n";
  return 0;
}

}  // namespace

Command tags_command() {
  return {"tags", "Change the tags of a running agent", tags_help(), run_tags};
}

}  // namespace starling::agent::cli
