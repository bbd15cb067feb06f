#include "node/own_tags.h"

#include "core/swim/tree_position.h"
#include "node/fleet/messages.h"
#include "node/member/commands/command_error.h"
#include "node/member/mirror/tag_text.h"

namespace starling::node {
namespace {

member::Tags option_tags(const Options& options) {
  member::Tags tags;
  if (!options.zone.empty()) tags.emplace(zone_tag, options.zone);
  if (!options.detect.empty()) tags.emplace(detect_tag, options.detect);
  return tags;
}

}  // namespace

member::Tags with_reserved_tags(member::Tags tags, const Options& options) {
  if (!options.cell.empty()) tags.emplace(fleet::bridge_tag, fleet::bridge_resigned);
  return tags;
}

std::expected<FittedTags, std::string> with_option_tags(member::Tags tags, const Options& options) {
  tags.merge(option_tags(options));
  const auto protocol = static_cast<std::uint8_t>(options.protocol);
  auto meta = member::metadata_of(with_reserved_tags(tags, options), protocol);
  if (meta) meta = member::metadata_of(tags, protocol);
  if (!meta) return std::unexpected(meta.error());
  return FittedTags{std::move(tags), std::move(*meta)};
}

void OwnTags::restore(member::Tags tags, const RuntimeTags& saved, Rules rules) {
  rules_ = std::move(rules);
  tags_ = std::move(tags);
  saved_ = file_content();
  // A change that the configuration has overridden must not return with an older configuration.
  if (saved != RuntimeTags{} && saved.text() != saved_) file_.save(saved_);
}

std::string OwnTags::file_content() const {
  if (rules_.file_content) return rules_.file_content();
  RuntimeTags content{.configured = options_.tags, .current = tags_};
  for (const std::string& key : generated_) content.current.erase(key);
  for (const auto& tag : option_tags(options_)) {
    if (options_.tags.contains(tag.first)) continue;
    std::erase_if(content.current, [&](const auto& each) { return each == tag; });
  }
  return content.text();
}

void OwnTags::set(member::Tags tags, Done done) {
  for (const std::string& key : fixed_) {
    if (!tags_.contains(key) || (tags.contains(key) && tags[key] == tags_[key])) continue;
    return done({ErrorCode::invalid,
                 member::format_text(
                     "the tag '{}' cannot change; restart the agent with another -{}", key, key)});
  }
  publish(std::move(tags), std::move(done));
}

void OwnTags::generate(const member::Tags& changes, Done done) {
  member::Tags tags = tags_;
  for (const auto& [key, value] : changes) {
    generated_.insert(key);
    value.empty() ? void(tags.erase(key)) : void(tags[key] = value);
  }
  publish(std::move(tags), std::move(done));
}

// The broadcast does not wait for the disk: an operator must be able to drain a host whose disk has
// failed.
void OwnTags::publish(member::Tags tags, Done done) {
  if (const Error error = admit_(); !error.empty()) return done(error);
  auto fitted =
      rules_.fit ? rules_.fit(std::move(tags)) : with_option_tags(std::move(tags), options_);
  if (!fitted) return done({ErrorCode::too_large, fitted.error()});
  // A client that repeats a change waits for the disk again.
  const bool repeated = std::exchange(tags_, std::move(fitted->tags)) == tags_;
  const bool differs = std::exchange(saved_, file_content()) != saved_;
  const auto first = std::make_shared<std::optional<Error>>();
  const auto on_half = [first, done](const Error& error) {
    if (!*first) return void(*first = error);
    done((*first)->empty() ? error : **first);
  };
  context_.commands.send(
      commands::SetMeta{.name = {}, .meta = as_bytes(fitted->meta)},
      [on_half](const events::Done& answer) {
        on_half(member::command_error(answer, "timeout waiting for update broadcast"));
      });
  if (!differs && !(repeated && file_.pending())) return on_half({});
  file_.save(saved_, [on_half](Error error) {
    if (!error.empty())
      error.text += "; the tags are in effect, and will be saved when the disk works";
    on_half(error);
  });
}

}  // namespace starling::node
