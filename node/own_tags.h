// OwnTags: the tags of the local member, their broadcast and their file.
//
// Clients change them through the host, and the node adds its own for cells and sequencers. Owned
// by Node; control thread only.
#pragma once

#include <set>

#include "node/options.h"
#include "node/state/formats.h"
#include "node/state/saved_file.h"

namespace starling::node {

struct FittedTags {
  member::Tags tags;  // as peers will list them
  std::string meta;   // their encoding
};
// Adds the tag that a member of a cell needs to resign as a bridge. The result must fit.
member::Tags with_reserved_tags(member::Tags tags, const Options& options);
// Adds the tags of the options `zone` and `detect`, or returns why the result is too large.
std::expected<FittedTags, std::string> with_option_tags(member::Tags tags, const Options& options);

class OwnTags {
 public:
  using Done = std::function<void(const Error&)>;
  // For a host with generated tags of its own, or with Serf's tags file.
  struct Rules {
    // Replaces with_option_tags(). It may shorten values.
    std::function<std::expected<FittedTags, std::string>(member::Tags)> fit = {};
    // Returns the content of the file for get(), instead of a RuntimeTags.
    std::function<std::string()> file_content = {};
  };

  // The references must outlive this object. `admit` is Node::admit().
  OwnTags(member::Context& context, const Options& options, SavedFile& file,
          std::function<Error()> admit)
      : context_(context),
        options_(options),
        file_(file),
        admit_(std::move(admit)),
        tags_(options.tags) {}

  // Sets the tags with which the engine was created, if they are not those of the options. `saved`
  // is the content of the file at that time, which is replaced if it is outdated.
  void restore(member::Tags tags, const RuntimeTags& saved, Rules rules);
  const member::Tags& get() const { return tags_; }
  // Returns true if the file would change although the tags have not, as after a reload.
  bool file_is_outdated() const { return file_.enabled() && file_content() != saved_; }

  // Replaces all tags. `done` is called when they are broadcast and saved, or during this call with
  // ErrorCode::stopped, invalid or too_large. After timeout and not_saved, the tags are in effect.
  void set(member::Tags tags, Done done);
  // Changes tags that describe this run, and that the file omits. An empty value removes the tag.
  void generate(const member::Tags& changes, Done done);
  // Makes set() refuse a change of this tag, which has an option of the same name.
  void fix(std::string key) { fixed_.insert(std::move(key)); }

 private:
  std::string file_content() const;
  void publish(member::Tags tags, Done done);

  member::Context& context_;
  const Options& options_;
  SavedFile& file_;
  const std::function<Error()> admit_;
  Rules rules_;
  member::Tags tags_;
  std::string saved_;  // the latest content that the file has received
  std::set<std::string> fixed_, generated_;
};

}  // namespace starling::node
