#include "agent/host/hosting.h"

#include <functional>
#include <memory>
#include <utility>

#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

// The engine would reject a longer name, so it is rejected before it takes space in the command
// ring.
constexpr std::size_t name_bytes_max = CapacityOptions{}.name_bytes_max;

constexpr std::string_view hosted_max_hint = "; raise -hosted-max";

std::string not_hosted(std::string_view name) {
  return "no member " + go_quote(name) + " is hosted here";
}

}  // namespace

std::expected<std::vector<HostedMember>, std::string> hosted_options(
    const std::vector<HostedSpec>& members, const Hosting::Options& options) {
  std::vector<HostedMember> all;
  all.reserve(members.size());
  for (const HostedSpec& spec : members) {
    const auto invalid = [&](const std::string& why) {
      return std::unexpected("hosted member " + go_quote(spec.name) + ": " + why);
    };
    if (spec.name == options.own_name) return invalid("name is already used by the agent");
    const auto endpoint = hosted_endpoint(spec.advertise, options.own_advertise);
    if (!endpoint) return invalid(endpoint.error());
    auto meta = metadata_of(spec.tags, options.protocol);
    if (!meta) return invalid(meta.error());
    if (!spec.pid_file.empty()) continue;
    all.push_back({.name = spec.name, .advertise = *endpoint, .meta = std::move(*meta)});
  }
  return all;
}

Hosting::Hosting(EngineRunner& engine, Log& log, Options options, std::vector<HostedSpec> initial)
    : engine_(engine),
      log_(log),
      options_(std::move(options)),
      processes_(engine.loop(), {.on_start = std::bind_front(&Hosting::started, this),
                                 .on_end = std::bind_front(&Hosting::ended, this),
                                 .log = &log}) {
  for (HostedSpec& spec : initial) {
    if (spec.pid_file.empty()) {
      members_.emplace(std::move(spec.name), Member{.tags = std::move(spec.tags)});
      continue;
    }
    processes_.follow(spec.name, spec.pid_file);
    applications_.emplace(spec.name, spec);
  }
}

void Hosting::host(const HostMemberRequest& request, Done done) {
  log_.routine("hosting").info("agent: hosting member: {}", request.name);
  if (request.name.size() > name_bytes_max) return done("name is too long");
  if (request.name == options_.own_name) {
    return done(go_quote(request.name) + " is the local member");
  }
  if (const auto at = applications_.find(request.name); at != applications_.end()) {
    return done("this member is managed through the pid file " + at->second.pid_file);
  }
  if (request.pid == 0) return add_member(request, std::move(done));
  auto found = processes_.find(request.pid);
  if (!found) return done(found.error());
  const auto process = std::make_shared<io::File>(std::move(*found));
  add_member(request,
             [this, process, name = request.name, done = std::move(done)](const Error& error) {
               // If the process has exited meanwhile, the next loop iteration detects it.
               if (error.empty()) processes_.watch(name, std::move(*process));
               done(error);
             });
}

void Hosting::add_member(const HostMemberRequest& request, Done done) {
  const auto endpoint = hosted_endpoint(request.advertise, options_.own_advertise);
  if (!endpoint) return done("advertise: " + endpoint.error());
  auto meta = metadata_of(request.tags, options_.protocol);
  if (!meta) return done(meta.error());

  const commands::Host host{.advertise = *endpoint, .name = request.name, .meta = as_bytes(*meta)};
  adding_.insert(request.name);
  engine_.commands().send(host,
                          [this, request, done = std::move(done)](const events::Done& answer) {
                            adding_.erase(adding_.find(request.name));
                            Error error = command_error(answer, "");
                            if (answer.result == CommandResult::hosting_full)
                              error.text += hosted_max_hint;
                            if (error.empty()) members_[request.name] = {.tags = request.tags};
                            done(error);
                          });
}

void Hosting::unhost(const UnhostMemberRequest& request, Done done) {
  log_.routine("hosting").info("agent: Removing hosted member: {}", request.name);
  if (request.name == options_.own_name) {
    return done(go_quote(request.name) + " is the local member; use `leave` instead");
  }
  const auto member = members_.find(request.name);
  processes_.forget(request.name);
  const bool application = applications_.erase(request.name) > 0;
  if (member == members_.end()) {
    if (!application) return done(not_hosted(request.name));
    // The process is not running, so peers list the member as failed, if at all.
    engine_.commands().send(commands::ForceLeave{.name = request.name},
                            [done = std::move(done)](const events::Done& answer) {
                              done(command_error(answer, "timed out broadcasting node removal"));
                            });
    return;
  }
  if (member->second.leaving) return done("Leave already in progress");
  member->second.leaving = true;

  engine_.commands().send(
      commands::Unhost{.name = request.name},
      [this, name = request.name, done = std::move(done)](const events::Done& answer) {
        const Error error = command_error(answer, "timeout while waiting for graceful leave");
        // The engine rejects Unhost only while all its members, including this one, are
        // leaving.
        if (error.empty()) members_.erase(name);
        done(error);
      });
}

void Hosting::started(const std::string& name) {
  const HostedSpec& application = applications_.at(name);
  log_.routine("hosting").info("agent: Process started, hosting member: {}", name);
  add_member({.name = name, .tags = application.tags, .advertise = application.advertise},
             [this, name](const std::string& error) {
               if (error.empty()) {
                 // The member may have been removed in the meantime.
                 if (!applications_.contains(name))
                   unhost({.name = name}, [](const std::string&) {});
                 return;
               }
               log_.refused("hosting-application")
                   .warn("agent: Failed to host member for running process: member={} error={}",
                         name, error);
               processes_.start_again(name);
             });
}

void Hosting::ended(const std::string& name) {
  log_.routine("hosting").warn("agent: Process exited, marking hosted member as failed: {}", name);
  fail(name);
}

void Hosting::fail(const std::string& name) {
  engine_.commands().send(commands::Fail{.name = name}, [this, name](const events::Done& answer) {
    const auto member = members_.find(name);
    if (member == members_.end()) return;
    if (answer.result != CommandResult::ok && answer.result != CommandResult::not_hosted) {
      // The engine had no capacity for the update. Retry, so that the member does not stay alive.
      engine_.loop().after(std::chrono::milliseconds(10), [this, name] { fail(name); });
      return;
    }
    const auto application = applications_.find(name);
    if (application != applications_.end()) application->second.tags = member->second.tags;
    members_.erase(member);
  });
}

void Hosting::abandon(const std::string& name) {
  const auto member = members_.find(name);
  if (member == members_.end() || member->second.leaving) return;
  log_.routine("hosting").warn("agent: Removing hosted member {}: lost name conflict", name);
  processes_.forget(name);
  applications_.erase(name);
  member->second.leaving = true;

  engine_.commands().send(commands::Abandon{.name = name},
                          [this, name](const events::Done& answer) {
                            if (answer.result == CommandResult::ok) members_.erase(name);
                          });
}

void Hosting::change_tags(const MemberTagsRequest& request, Done done) {
  const auto member = members_.find(request.member);
  if (member == members_.end()) return done(not_hosted(request.member));
  if (member->second.leaving) return done("member " + go_quote(request.member) + " is leaving");
  Tags tags = member->second.tags;
  for (const std::string& key : request.delete_tags) tags.erase(key);
  for (const auto& [key, value] : request.tags) tags[key] = value;
  auto meta = metadata_of(tags, options_.protocol);
  if (!meta) return done(meta.error());
  member->second.tags = std::move(tags);

  const commands::SetMeta change{.name = request.member, .meta = as_bytes(*meta)};
  engine_.commands().send(change, [done = std::move(done)](const events::Done& answer) {
    done(command_error(answer, "timeout waiting for update broadcast"));
  });
}

std::vector<std::string> Hosting::names() const {
  std::vector<std::string> names;
  for (const auto& [name, member] : members_) names.push_back(name);
  return names;
}

}  // namespace starling::agent
