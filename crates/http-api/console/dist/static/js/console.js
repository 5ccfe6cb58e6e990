var L,io,rr,Ke,tr,dn,ao,cn,lo,or,nr,Ui,Dt=Symbol.for("pv"),pn={},mn=[],Bi=/^m(i|n|o|s|text|space)$/,co=Array.isArray,sr=mn.slice,rt=Object.assign;function nt(e){
e&&e.parentNode&&e.remove()}function uo(e,t,n){var o,i,s,a={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?i=t[s]:a[s]=t[s];return l>
2&&(a.children=l>3?sr.call(arguments,2):n),At(e,a,o,i,null)}function At(e,t,n,o,i){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Dt,__v:i||++io,__i:-1,__u:0};return!i&&L.vnode&&L.
vnode(s),s}function S(e){return e.children}function wt(e,t){this.props=e,this.context=t,this.__g=0}function ot(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&ot(e.__,e.__i+1)}function oo(e){(8&e.__g||(e.__g|=8,Ke.push(e),dn++))&&tr==
L.debounceRendering||((tr=L.debounceRendering)||queueMicrotask)(po)}function po(){try{for(var e,t,n,o,i,s,a,l=1;Ke.length;)if(L.__k&&L.__k(),Ke.length>l&&Ke.sort(
ao),e=Ke.shift(),l=Ke.length,e&&8&e.__g&&(i=e.__P)&&(o=(t=e.__v).__e,s=[],a=[],(n=rt({constructor:Dt},t)).__v=t.__v+1,L.vnode&&L.vnode(n),ir(i,n,t,e.__n,i.namespaceURI,
32&t.__u?[o]:null,s,o||ot(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,go(s,n,a),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(dn=Ke.length)&&(tr||queueMicrotask)(po)}}function mo(e,t,n,o,i,s,a,l,c,p,u){var f,m,d,g,h,v,b,w=o.__k||mn;for(co(
t)||(t=[t]),c=Hi(n,t,w,c,v=t.length),f=0;f<v;f++)(d=n.__k[f])!=null&&(m=~d.__i&&w[d.__i]||pn,d.__i=f,b=ir(e,d,m,i,s,a,l,c,p,u),g=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&ar(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||g,d)),h=h||g,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&b!==void 0?
c=b:g&&(c=g.nextSibling):c=fo(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=h,c}function Hi(e,t,n,o,i){var s,a,l,c,p,u,f,m,d,g=n.length,h=g,v=0,
b=0,w=e.__k=Array(i);for(s=0;s<i;s++)(a=t[s])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=w[s]=At(null,a):co(
a)?a=w[s]=At(S,{children:a}):a.constructor===Dt&&a.__b?a=w[s]=At(a.type,a.props,a.key,a.ref,a.__v):w[s]=a,c=s+v,a.__=e,a.__b=e.__b+1,l=null,~(p=a.__i=Fi(a,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(a.__u|=16,p==c-1?v--:p==c+1?v++:p!=c&&(p>c?v--:v++,b=1)):(~p||(i>g?v--:i<g&&v++),typeof a.type!="function"&&(a.__u|=4))):w[s]=
null;if(b){for(u=[],f=[],s=0;s<i;s++)if((a=w[s])&&16&a.__u){for(v=0,m=u.length;v<m;)u[d=v+m>>1]<a.__i?v=d+1:m=d;u[v]=a.__i,f[s]=v+1}for(v=u.length;s--;)f[s]&&(f[s]==
v?v--:w[s].__u|=4)}if(h)for(s=0;s<g;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=ot(l)),lr(l,l));return o}function fo(e,t,n,o){var i,s,a,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(i=e.__k)for(s=0;s<i.length;s++)(a=i[s])&&(a.__=e,t=fo(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=ot(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function Fi(e,t,n,o){var i,s=e.key,a=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&a==l.type)return n;if(o>(c?1:0)){for(i=n-1;i>=0;i--)if((l=
t[i])&&!(2&l.__u)&&s==l.key&&a==l.type)return i;for(i=n+1;i<t.length;i++)if((l=t[i])&&!(2&l.__u)&&s==l.key&&a==l.type)return i}return-1}function so(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function ln(e,t,n,o,i){var s,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||so(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||so(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(a=nr[t]||(nr[t]=Wi(t)),(e.__a||(e.__a={}))[t]=or,s=t!=(t=t.replace(lo,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,s):e.removeEventListener(t,a,s));else{if(i=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Wi(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[cn]==null)t[cn]=or++;else if(t[cn]<this.__a[e])return;return n(L.event?L.event(t):t)}}}function ir(e,t,n,o,i,s,a,l,c,p){var u,f,
m,d,g,h,v,b,w,y,R,O,te,E,B,We,ae,Oe,T=t.type;if(t.constructor!==Dt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,f=s=[],u.nodeType==8?l=un(u,s):s.push(
u),l=s[0]||l),(u=L.__b)&&u(t);e:if(typeof T=="function"){m=a.length;try{if(b=t.props,w=(u=T.prototype)&&u.render,y=(u=T.contextType)&&o[u.__c],R=u?y?y.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(w?t.__c=d=new T(b,R):(t.__c=d=new wt(b,R),d.constructor=T,d.render=ji),y&&y.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),w&&(d.__s||(d.__s=d.state),T.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=rt({},d.__s)),rt(d.__s,T.getDerivedStateFromProps(b,d.
__s)))),g=d.props,h=d.state,d.__v=t,n.__c){if(b!==g&&w&&!T.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(b,R),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(b,d.__s,R)===!1){t.__v!=n.__v&&(d.props=b,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function($){$&&($.__=t)}),mn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&a.push(d),l=ot(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
b,d.__s,R),w&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(g,h,v)})}else w&&!T.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
w&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=R,d.props=b,d.__P=e,d.__g&=-5,O=L.__r,te=w?1:25;do d.__g&=-9,O&&O(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--te);w&&(mn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=rt({},o,d.getChildContext())),w&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(g,h)),E=u&&u.type===S&&u.key==null?u.props.children:u,b.__P&&(u=l,i=(e=b.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function($){$&&lr($,$)}),n.__k=null),l=n.__k&&ot(n,0)),l=mo(e,E,t,n,o,i,s,a,l,c,p),b.__P&&(t.__e=null,l=u),t.__u&=-161,f&&f.some(nt),d.__h.length&&a.push(d),
1&d.__g&&(d.__g&=-4)}catch($){if(a.length=m,t.__v=null,c||s)if($&&$.then){if(t.__u|=128|c,s){for(~(ae=s.indexOf(l||void 0))||(ae=s.length);(Oe=s[ae-1])&&Oe.nodeType==
8;)ae--;for(;ae<s.length;ae++)if(Oe=s[ae])if(s[ae]=null,B){if(Oe==We)break}else{if(Oe.nodeType!=8)break;Oe.data.startsWith("$s")&&(We=un(B=Oe))}}if(!B){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;B=l}(u=un(B=t.__c.__z||(t.__c.__z=B)))?(t.__e=B,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(nt);else t.__e=n.__e;
t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),$&&$.then||ho(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),L.__e($,t,n)}}else l=t.__e=Ki(n.__e,t,n,o,
i,s,a,c,p,e);return(u=L.diffed)&&u(t),l}function un(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.
startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function ho(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(ho))}function go(e,t,n){
for(var o=0;o<n.length;)ar(n[o++],n[o++],n[o++]);L.__c&&L.__c(t,e),e.some(function(i){try{e=i.__h,i.__h=[],e.some(function(s){s.call(i)})}catch(s){L.__e(s,i.__v)}})}
function Ki(e,t,n,o,i,s,a,l,c,p){var u,f,m,d,g,h,v,b,w=n.props||pn,y=t.props,R=t.type;if(R=="svg"?i="http://www.w3.org/2000/svg":R=="math"?i="http://www.w3.org/\
1998/Math/MathML":i||(i="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((g=s[u])&&(R?g.localName==R:g.nodeType==3)){e=g,s[u]=null;break}}if(!e){if(b=
p.ownerDocument||document,!R)return b.createTextNode(y);e=b.createElementNS(i,R,y.is?y:p),l&&(L.__m&&L.__m(t,s),l=!1),s=null}if(R){if(p=R=="template"&&e.content||
e,s=R=="textarea"&&y.defaultValue!=null?null:s&&sr.call(p.childNodes),!l&&s)for(w={},u=0;u<e.attributes.length;u++)w[(g=e.attributes[u]).name]=g.value;for(u in w)
g=w[u],u=="dangerouslySetInnerHTML"?m=g:u=="children"||u in y||u=="value"&&"defaultValue"in y||u=="checked"&&"defaultChecked"in y||ln(e,u,null,g,i);for(u in y)g=
y[u],u=="children"?d=g:u=="dangerouslySetInnerHTML"?f=g:u=="value"?h=g:u=="checked"?v=g:l&&typeof g!="function"||w[u]===g||ln(e,u,g,w[u],i);f?(l||m&&(f.__html==
m.__html||f.__html==e.innerHTML)||(e.innerHTML=f.__html),t.__k=[]):(m&&(e.textContent=""),(R=="foreignObject"||i=="http://www.w3.org/1998/Math/MathML"&&Bi.test(
R))&&(i="http://www.w3.org/1999/xhtml"),mo(p,d,t,n,o,i,s,a,s?s[0]:n.__k&&ot(n,0),l,c),s&&s.some(nt)),l&&R!="textarea"||(u="value",R=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&(R!="progress"||h)||ln(e,u,h,w[u],i),u="checked",v!=null&&v!=e[u]&&ln(e,u,v,w[u],i))}else w===y||l&&e.data==y||(e.data=y);return e}function ar(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(i){L.__e(i,n)}}function lr(e,t,n){
var o,i,s,a;if(L.unmount&&L.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||ar(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
L.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(a=0;a<o.length;a++)o[a]&&lr(o[a],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(i=un(o,s=[]))&&
(o==e.__e&&s.some(nt),nt(i),nt(o)),nt(e.__e)),e.__e=e.__c=e.__=null}function ji(e,t,n){return this.constructor(e,n)}function bo(e,t){var n,o,i,s;L.__&&L.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=At(S,{children:[e]}),i=[],s=[],ir(t,t.__k,o||pn,pn,t.namespaceURI,o?null:t.firstChild?sr.
call(t.childNodes):null,i,o?o.__e:t.firstChild,n,s),go(i,t.__k,s),t.__k.props.children=null}L={__e:function(e,t,n,o){for(var i,s,a;t=t.__;)if((i=t.__c)&&(t=i.__v)&&!(1&i.__g)){i.__g|=4;try{if((a=(s=i.constructor)&&s.getDerivedStateFromError)&&i.setState(
s.getDerivedStateFromError(e)),i.componentDidCatch&&(i.componentDidCatch(e,o||{}),a=1),a&&8&i.__g)return void(i.__g|=2)}catch(l){e=l}}throw dn=0,e}},io=0,rr=function(e){
return e!=null&&e.constructor===Dt},wt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=rt({},this.state)),typeof e=="function"&&(e=
e(rt({},n),this.props)),e&&(rt(n,e),this.__v&&(t&&this.__k.push(t),oo(this)))},wt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),oo(
this))},wt.prototype.render=S,Ke=[],dn=0,ao=function(e,t){return e.__v.__b-t.__v.__b},cn=Symbol(),lo=/(PointerCapture)$|Capture$/i,or=0,nr={},Ui=0;var To,le,vo,cr=Object.is,qt=0,Co=[],fn=[],Q=L,_o=Q.__r,yo=Q.diffed,wo=Q.__c,So=Q.unmount;function hn(e){var t=To++;Q.__h&&Q.__h(le,t,qt||e),qt=0;var n=le.__H||
(le.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return qt=1,Vi($o,e)}function Vi(e,t,n){var o,i=hn(2);return i.t=e,i.__c||(i.__=[n?n(t):$o(void 0,
t),function(s){var a=(i.__N||i.__)[0],l=i.t(a,s);cr(a,l)||(i.__N=[l,i.__[1]],i.__c.setState({}))}],i.__c=le,le.__f||(le.__f=!0,le.shouldComponentUpdate=(o=le.shouldComponentUpdate,
function(s,a,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,cr(m.__[0],m.__N[0])||(u=!0))}),o){var f=o.call(this,
s,a,l);return p?f||u:f}return!p||u}))),i.__}function M(e,t){var n=hn(3);!Q.__s&&dr(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,le.__H.__h.push(n))}function ce(e,t){var n=hn(
4);!Q.__s&&dr(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,le.__h.push(n))}function q(e){return qt=5,ve(function(){return{current:e}},[])}function ve(e,t){var n=hn(7);return dr(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function gn(e,t){return qt=8,ve(function(){return e},t)}function Eo(e){for(var t,n=[],o=function(){try{Ot(t)}catch(i){e?Q.__e(i,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw i},n.push(t))}};t=fn.shift();)o();fn=n}function Gi(){
var e;do for(Eo(1);e=Co.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Ot),t.__h.some(ur),t.__h=[]}catch(n){t.__h=[],Q.__e(n,e.__v)}}while(fn.length)}Q.__k=Eo,
Q.__r=function(e){_o&&_o(e);var t=e.__c,n=t.__H;n&&(le==t?t.__h=[]:(n.__h.some(Ot),n.__h.some(ur)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),le=t,To=0},Q.diffed=function(e){yo&&yo(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ko(Co.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),le=null},
Q.__c=function(e,t){t.some(function(n){try{n.__h.some(Ot),n.__h=n.__h.filter(function(o){return!o.__||ur(o)})}catch(o){n.__h=[function(){throw o}]}}),wo&&wo(e,t)},
Q.unmount=function(e){So&&So(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(i){try{if(i.__P&&i.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}i.__P=n,ko(fn.push(i))}else Ot(i)}catch(s){t=s}}),o.__H=void 0,t&&Q.__e(t,o.__v))};var xo=typeof requestAnimationFrame=="function";function zi(e){
var t=function(){clearTimeout(n),xo&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=xo&&requestAnimationFrame(t)}function ko(e){e!=1&&vo==Q.requestAnimationFrame||
((vo=Q.requestAnimationFrame)||zi)(Gi)}function Ot(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function ur(e){e.__c=e.__()}function dr(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!cr(n,e[o])})}function $o(e,t){return typeof t=="function"?t(e):t}var Qi=Symbol.for("preact-signals");function yn(){if(qe>1)qe--;else{var e,t=!1;for((function(){var i=vn;for(vn=void 0;i!==void 0;){var s=i.S;if(s.v===i.v)for(var a=s.
t;a!==void 0;a=a.x)a.i===i.i&&(a.i=s.i);i=i.o}})();Ut!==void 0;){var n=Ut;for(Ut=void 0,bn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&Lo(n))try{n.
c()}catch(i){t||(e=i,t=!0)}n=o}}if(bn=0,qe--,t)throw e}}function mr(e){if(qe>0)return e();pr=++Ji,qe++;try{return e()}finally{yn()}}var It,I=void 0;function Ie(e){
var t=I,n=It;I=void 0,It=void 0;try{return e()}finally{I=t,It=n}}var Ut=void 0,qe=0,bn=0,Ji=0,pr=0,vn=void 0,_n=0;function Ro(e){if(I!==void 0){var t=e.n;if(t===
void 0||t.t!==I)return t={i:0,S:e,p:I.s,n:void 0,t:I,e:void 0,x:void 0,r:t},I.s!==void 0&&(I.s.n=t),I.s=t,e.n=t,32&I.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=I.s,t.n=void 0,I.s.n=t,I.s=t),t}}function j(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}j.prototype.brand=Qi;j.prototype.h=function(){return!0};j.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Ie(function(){var o;(o=t.W)==null||o.call(t)}))};j.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&Ie(function(){var i;(i=t.Z)==null||i.call(t)}))}};j.prototype.
subscribe=function(e){var t=this;return Ue(function(){var n=t.value;Ie(function(){return e(n)})},{name:"sub"})};j.prototype.valueOf=function(){return this.value};
j.prototype.toString=function(){return this.value+""};j.prototype.toJSON=function(){return this.value};j.prototype.peek=function(){var e=this;return Ie(function(){
return e.value})};Object.defineProperty(j.prototype,"value",{get:function(){var e=Ro(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(bn>100)throw new Error("Cycle detected");(function(n){qe!==0&&bn===0&&n.l!==pr&&(n.l=pr,vn={S:n,v:n.v,i:n.i,o:vn})})(this),this.v=e,this.i++,_n++,qe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{yn()}}}});function x(e,t){return new j(e,t)}function Lo(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function Po(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function No(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function st(e,t){j.call(this,void 0,t),this.x=e,this.s=void 0,this.g=_n-1,this.f=4}st.prototype=new j;st.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===_n))return!0;if(this.g=_n,this.f|=1,this.i>0&&!Lo(this))return this.f&=-2,!0;var e=I;try{Po(this),I=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return I=e,No(this),this.f&=-2,!0};st.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}j.prototype.S.call(this,e)};st.prototype.U=function(e){if(this.t!==void 0&&(j.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};st.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(st.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=Ro(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function _e(e,t){return new st(e,t)}function Mo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){qe++;var n=I;
I=void 0;try{t()}catch(o){throw e.x=void 0,e.f&=-2,e.f|=8,fr(e),o}finally{I=n,yn()}}}function fr(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.s=void 0,Mo(e)}function Yi(e){
if(I!==this)throw new Error("Out-of-order effect");No(this),I=e,this.f&=-2;try{8&this.f&&fr(this)}finally{yn()}}function St(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,It&&It.push(this)}St.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};St.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,Mo(this),Po(this),qe++;var e=I;
return I=this,Yi.bind(this,e)};St.prototype.N=function(){2&this.f||(this.f|=2,this.u=Ut,Ut=this)};St.prototype.d=function(){this.x=void 0,this.f|=8,1&this.f||fr(
this)};St.prototype.dispose=function(){this.d()};function Ue(e,t){var n=new St(e,t);try{n.c()}catch(i){throw n.d(),i}var o=n.d.bind(n);return o[Symbol.dispose]=
o,o}var Ao,Sn,wn,Zi=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Do=[];Ue(function(){Ao=this.N})();function it(e,t){L[e]=t.bind(null,L[e]||function(){})}function Bt(e){if(wn){var t=wn;wn=void 0,t()}wn=e&&e.S()}function Oo(e){
var t=this,n=e.data,o=ta(n);o.name="ReactiveDom",o.value=n;var i=ve(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=_e(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=_e(function(){return!Array.isArray(p.value)&&!rr(p.value)}),f=Ue(function(){if(this.N=qo,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){f(),m.call(this)},[u,p]},[]),s=i[0],a=i[1];return s.value?a.
peek():a.value}Oo.displayName="ReactiveTextNode";Object.defineProperties(j.prototype,{constructor:{configurable:!0,value:uo(S,null).constructor},type:{configurable:!0,
value:Oo},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});it("__b",function(e,t){if(Bt(),
Sn=void 0,typeof t.type=="string"){var n,o=t.props;for(var i in o)if(i!=="children"){var s=o[i];s instanceof j&&(n||(t.__np=n={}),n[i]=s,o[i]=s.peek())}}e(t)});
it("__r",function(e,t){if(e(t),t.type!==S){Bt();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(i,s){var a;return Ue(function(){a=this},{name:s}),
a.c=i,a})((function(i){return function(){var s;Zi&&((s=this.y)==null||s.call(this)),i.__$f|=1,i.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),Sn=o,Bt(n)}});it("__e",function(e,t,n,o){Bt(),Sn=void 0,e(t,n,o)});it("diffed",function(e,t){Bt(),Sn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,i=t.props,s=n.U;if(s)for(var a in s){var l=s[a];l===void 0||o&&a in o||(l.d(),s[a]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=ea(n,c,u,i),s[c]=p):p.o(u,i)}}}e(t)});function ea(e,t,n,o){var i=t in e&&e.ownerSVGElement===void 0,s=x(n);return{o:function(a,l){s.value=a,
o=l},d:Ue(function(){this.N=qo;var a=s.value.value;o[t]!==a&&(o[t]=a,i?e[t]=a:a!=null&&(a!==!1||t[4]==="-")?e.setAttribute(t,a):e.removeAttribute(t))})}}it("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var i in o){var s=o[i];s&&s.d()}}}var a=t.__np;if(a){var l=t.props;
for(var c in a)l[c]=a[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d());var f=p.__$m;if(f){p.__$m=void 0;for(var m;m=f.pop();)
m[Symbol.dispose]&&m[Symbol.dispose]()}}}e(t)});it("__k",function(e){return Ie(e)});it("__h",function(e,t,n,o){o<3&&(t.__$f|=2),e(t,n,o)});wt.prototype.shouldComponentUpdate=
function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var i in t)return!0;if(this.__f||typeof this.u=="boolean"&&this.u===!0){var s=2&this.__$f;
if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var a in e)if(a!=="__source"&&e[a]!==this.props[a])return!0;for(var l in this.
props)if(!(l in e))return!0;return!1};function ta(e,t){return ve(function(){return x(e,t)},[])}var na=function(e){queueMicrotask(function(){queueMicrotask(e)})};function ra(){mr(function(){for(var e;e=Do.shift();)Ao.call(e)})}function qo(){Do.push(this)===1&&(L.requestAnimationFrame||na)(ra)}var je=x(null),Y=class extends Error{constructor(n,o){super(o);this.status=n}status},$e=class extends Error{},oa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},fe=e=>new URL(`..${e}`,location.href).href;function hr(){let e=je.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}var gr=(e,t)=>e>=200&&e<=299||e===507&&
!!t?.startsWith("application/json");async function ne(e,t={}){let n;try{n=await fetch(fe(e),{...t,headers:{"x-quorlite-console":"1",...hr(),...t.headers},credentials:je.
value?"omit":"same-origin",cache:"no-store"})}catch(i){throw t.signal?.aborted?i:new $e("The node is unreachable.")}if(gr(n.status,n.headers.get("content-type")))
return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new $e(`The node is unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.
text().catch(()=>"")).trim();throw new Y(n.status,o||oa[n.status]||`The node returned HTTP ${n.status}.`)}async function re(e,t){return(await ne(e,t)).json()}async function*xn(e){
let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:o="",done:i}=await t.read(),s=(n+o).split(`
`);if(n=i?"":s.pop()??"",yield*s.filter(a=>a!==""),i)return}}function kn(e,t={}){let n=i=>`'${i.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(fe(e))].join(" ")}function Io(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*Tn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var br=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function Uo(e,t,n,o,i=""){let s=[];
for(let[p,u]of Tn(n,`${o}_bucket`)){if(!p.includes(i))continue;let f=br(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([f==="+Inf"?1/0:Number(f),m])}s.sort(
(p,u)=>p[0]-u[0]);let a=s.at(-1)?.[1]??0;if(a<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=a*e)return p===1/0?l:l+(p-l)*(a*e-c)/Math.max(1,u-c);[l,c]=[p,
u]}return l}var Be=3,se=300,sa=5,Bo=(e,t)=>[...Tn(e,t)].reduce((n,[,o])=>n+o,0);function Ht(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-sa)??e[0],i={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lockHeld:NaN,lockWaiters:NaN,commits:NaN,conflicts:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return i;let s=d=>d?.get("at")??0,[a,l]=n&&s(t)-s(n)<
Be/2?[n,e.at(-3)]:[t,n],c=d=>{let g=l?Bo(a,d)-Bo(l,d):NaN;return g<0?NaN:g/(s(a)-s(l))},p=d=>o&&o!==t?Uo(d,o,t,"quorlite_write_duration_seconds")*1e3:NaN,u=t.get(
"quorlite_raft_is_leader")===1,f=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...Tn(t,"quorlite_raft_follower_la\
g_entries")].filter(([,d])=>!Number.isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,
lockHeld:u?Math.min(1,c("quorlite_write_lock_held_seconds_total"))*100:NaN,lockWaiters:u?c("quorlite_write_lock_wait_seconds_total"):NaN,commits:c('quorlite_tra\
nsactions_total{outcome="committed"}'),conflicts:c('quorlite_transactions_total{outcome="conflict"}'),lag:u?Object.fromEntries(m.map(([d,g])=>[br(d,"follower"),
g])):{"":f},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.get("process_residen\
t_memory_bytes")??NaN}}var ia=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],["reply","response"]];
function Ho(e,t){let n="quorlite_write_stage_duration_seconds";return ia.flatMap(([o,i])=>{let s=`{stage="${o}"}`,a=p=>(t.get(`${n}_${p}${s}`)??0)-(e.get(`${n}_${p}${s}`)??
0),[l,c]=[a("sum"),a("count")];return c>0?[{name:i,ms:l/c*1e3}]:[]})}var Fo=15,aa={"process.resident_memory":["process_resident_memory_bytes",1],"raft.applied_index":["quorlite_raft_applied_index",1],"raft.commit_index":["quorlit\
e_raft_committed_index",1],"raft.follower_lag_max":['quorlite_raft_follower_lag_entries{follower="slowest"}',1],"store.applied_entries":["quorlite_applied_entri\
es_total",1],"store.files.database_size":["quorlite_database_bytes",1],"store.files.raft_log_size":["quorlite_log_bytes",1],"store.files.wal_size":["quorlite_wa\
l_bytes",1],"store.reads":["quorlite_reads_total",1],"transactions.committed":['quorlite_transactions_total{outcome="committed"}',1],"transactions.conflicts":['\
quorlite_transactions_total{outcome="conflict"}',1],"write_lock.held_time":["quorlite_write_lock_held_seconds_total",1e3],"write_lock.wait_time":["quorlite_writ\
e_lock_wait_seconds_total",1e3]};function la(e,t){let n=new Map([["at",t]]);n.set("quorlite_raft_is_leader",+(e.raft?.role==="Leader"));for(let[o,i]of Object.entries(
e))for(let[s,a]of Object.entries(i)){let l=aa[`${o}.${s}`];if(l&&n.set(l[0],Number(a)/l[1]),o!=="write_latency")continue;let c=s==="all"?"+Inf":Number.parseInt(
s.slice(3),10)/1e6;n.set(`quorlite_write_duration_seconds_bucket{le="${c}"}`,Number(a))}return n}function ca(e,t){let n=s=>t+(Date.parse(s)-Date.parse(e.time))/
1e3,o=e.values.map(s=>la(s.values,n(s.timestamp)));return{points:Array.from({length:se},(s,a)=>{let l=t-(se-a)*Be,c=o.findIndex(f=>(f.get("at")??0)>=l),p=c<0?o.
length-1:c,u=Math.abs((o[p]?.get("at")??0)-l)<=Fo;return Ht(u?o.slice(Math.max(0,p-1),p+1):[])}),newest:o.slice(-1)}}async function Wo(){let e=Date.parse(await re(
"/status?key=node.current_time")),t=new Date(e-(se*Be+Fo)*1e3).toISOString();return ca(await re(`/metrics/samples?since=${t}`),Date.now()/1e3)}var A=x(null),U=x([]),Ge=x([]),ct=x(null),_r=x(null),lt=x([]),Ve=x({user:null,permissions:["all"]}),Re=x(!1),D=x(null),vr=new Map,P=_e(()=>A.value?.store.node_id??
""),X=_e(()=>U.value.find(e=>e.leader&&e.reachable)?.id??A.value?.store.leader?.node_id??""),ze=_e(()=>P.value!==""&&X.value===P.value),Qe=_e(()=>U.value.some(e=>e.
id===P.value&&!e.voter&&!e.catching_up)),ut=_e(()=>A.value!==null&&X.value===""&&D.value===null),Cn=e=>Ge.value.some(t=>t.name===e),k=e=>Ve.value.permissions.some(
t=>t==="all"||t===e),ua=2e3,da=5e3,Ft=_e(()=>Math.max(A.value?.store.raft?.commit_index??0,...U.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Je(e){
return e.quarantine?"quarantined":e.blocked_index?"blocked":void 0}function Wt(e){if(e.leader&&e.reachable&&!e.blocked_index)return 0;let t=ct.value?.get(`quorl\
ite_raft_follower_lag_entries{follower="${e.id}"}`),n=e.applied_index&&Ft.value-e.applied_index;return Je(e)||Number.isNaN(t)?n:t??n}function pa(e){let t=Date.now();
U.value=e;for(let n of e){let o=Wt(n),i=(vr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&vr.set(n.id,[...i,{at:t,behind:o}])}}function En(e){let t=vr.get(
e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||o.at-n.at<4e3)return;let i=(n.behind-o.behind)*1e3/(o.at-n.at);return i>0?o.behind/i:void 0}async function Vo(){
let[e,t,n]=await Promise.all([re("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof Y&&o.status===503)return{nodes:[]};throw o}),re("/status"),re("/\
quorlite/problems?timeout=2s")]);Ge.value=n.problems,A.value=t,pa(e.nodes)}var at=[],ma='quorlite_write_stage_duration_seconds_count{stage="apply"}',fa=60/Be+1;
async function ha(){let e=Io(await(await ne("/metrics")).text());e.set("at",Date.now()/1e3),ct.value=e,lt.value=[...lt.value,ga(e)].slice(-se),_r.value=at.find(
t=>t.has(ma))??null}function ga(e){return at.push(e),at.length>fa&&at.shift(),Ht(at)}function ba(e){at.length=0;let t=Array.from({length:Math.min(se,e)},()=>Ht(
[]));lt.value=[...lt.value,...t].slice(-se)}function Ko(e,t,n=()=>{}){let o=0,i=Date.now(),s=async()=>{let c=Math.round((Date.now()-i)/e)-1;c>0&&n(c),i=Date.now();
try{await t(),D.value=null}catch(p){p instanceof $e&&(D.value??=Date.now()),p instanceof Y&&p.status===401&&(Re.value=!0)}a()},a=()=>{clearTimeout(o),!(document.
hidden||Re.value)&&(o=setTimeout(s,D.value?Math.min(e,ua):e))},l=()=>{clearTimeout(o),!document.hidden&&!Re.value&&s()};document.addEventListener("visibilitycha\
nge",l),Re.subscribe(()=>Ie(l))}var Go=()=>Vo().catch(()=>{});async function jo(){Ve.value=await re("/quorlite/me").catch(e=>(e instanceof Y&&e.status===401&&(je.
value=null),Ve.value)),Re.value=!k("status")}async function zo(){await jo();let e=Re.value?null:await Wo().catch(()=>null);lt.value=e?.points??[],at.push(...e?.
newest??[]),Ko(da,Vo),Ko(Be*1e3,ha,ba),je.subscribe(t=>{t&&jo()})}var va=new Intl.NumberFormat("en-US"),C=e=>va.format(Math.round(e)),N=(e,t,n=`${t}s`)=>`${C(e)} ${e===1?t:n}`;function xt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:V(e)}function V(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Qo=["B","kB","MB","GB","TB"];function Z(e){let t=0;for(;e>=1e3&&t<Qo.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Qo[t]}`}var Jo=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),Kt=e=>String(e).padStart(2,"0");function dt(e){let t=new Date(
e),n=`${Kt(t.getHours())}:${Kt(t.getMinutes())}`,o=`${t.getFullYear()}-${Kt(t.getMonth()+1)}-${Kt(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var ie=e=>`${dt(e)}:${Kt(new Date(e).getSeconds())}`;function ye(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var _a=Symbol.for("pv"),ya=0;function r(e,t,n,o,i,s){t||(t={});var a,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?a=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:_a,__v:--ya,__i:-1,__u:0};return(i||s)&&(p.__source=i,p.__self=s),L.vnode&&L.vnode(p),p}var yr="timeout=5s";function $n(e,t){let[n,o]=_({data:null,error:""}),[i,s]=_(0);return M(()=>{let a=new AbortController,l=0,c=async()=>{try{o({data:await re(`${e}\
&${yr}`,{signal:a.signal}),error:""})}catch(u){if(a.signal.aborted)return;o(({data:f})=>({data:f,error:u.message}))}p()},p=()=>{t&&!a.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{a.abort(),clearTimeout(l)}},[e,i]),{...n,reload:()=>s(a=>a+1)}}function Rn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(S,{children:[t&&!D.value&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",
title:n.map(o=>o.error).join(`
`),children:[ye(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Ln({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Yo="Recent events",wa=5e3;function Sa({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:ie(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function xa(){let[e,t]=_(""),n=$n("/quorlite/events?lim\
it=1000",wa),o=n.data?.events??[],i=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Yo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:i.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(Rn,{activity:n}),n.data?r(Sa,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Xo(){return k("status")?r(xa,{}):r(Ln,{title:Yo,permission:"status"})}var he=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Zo=34,ka=92,Ta=91,Ca=93,es=123,Ea=125,$a=3,ts=4,Ra=5,
Pn=class{constructor(t){this.onRows=t}onRows;#r=0;#i=!1;#a=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,i=s=>{let a=t.slice(n,s);this.#e?this.#n+=
a:this.#s+=a,n=s};for(let s=0;s<t.length;s++){let a=t.charCodeAt(s);if(this.#i){this.#a?this.#a=!1:a===ka?this.#a=!0:a===Zo&&(this.#i=!1);continue}if(a===Zo)this.#i=
!0;else if(a===Ta||a===es)this.#r++,this.#r===$a&&a===es&&this.#o++,this.#r===Ra&&!this.#e&&(i(s),this.#l());else if(a===Ca||a===Ea){if(this.#r--,!this.#e)continue;
if(this.#r===ts)i(s+1),o=this.#n.length;else if(this.#r<ts){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return i(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,Ma(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},La=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Pa=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Na(e){return Pa(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function Ma(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(La,Na):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let i=0;i<
o.length;i++){let s=o[i];if(typeof s!="object"||s===null)continue;let a=s;o[i]=Array.isArray(s)?Uint8Array.from(s):"real"in a?new he(a.real):BigInt(a.integer)}return n}var pt="stored_values&lossy_text",rs=["weak","linearizable","strong","none"];function ns(e){return e instanceof he?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function mt(e){return`[${e.map(({sql:n,values:o=[],named:i={}})=>{let s=Object.entries(i).map(([l,c])=>`${JSON.stringify(
l)}:${ns(c)}`),a=[...o.map(ns),...s.length?[`{${s.join()}}`]:[]];return a.length?`[${[JSON.stringify(n),...a].join()}]`:JSON.stringify(n)}).join()}]`}var Ye=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),Aa={"content-type":"application/json"};async function we(e,t,n,o={}){let i=t.length>1&&!e.startsWith("/db/query"),
s=await ne(i?`${e}${e.includes("?")?"&":"?"}transaction`:e,{method:"POST",body:mt(t),...o,headers:{...Aa,...o.headers}}),a=new Pn(n),l=new TextDecoder,c=s.body?.
getReader(),p=f=>s.headers.get(f),u={servedBy:p("x-rqlite-served-by"),index:Number(p("x-quorlite-index")??0),session:p("x-quorlite-session"),transaction:p("x-qu\
orlite-transaction")};for(;c;){let{done:f,value:m}=await c.read();if(f)break;if(!a.push(l.decode(m,{stream:!0})))return await c.cancel(),{results:[],...u,isTruncated:!0}}
return{...a.finish(),...u,isTruncated:!1}}var ft=x(!0),ht=()=>({sql:`PRAGMA foreign_keys=${ft.value?"ON":"OFF"}`});async function He(e,t,n,o){let i=await we(e,[
ht(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...a]=i.results??[];return{...i,results:a,error:i.error??s?.error}}async function gt(e,t="",n){let o=e.map(()=>[]),i=await we(
`/db/query?${pt}&skip_statistics${t}`,e,(a,l,c)=>!!o[a]?.push(...c),n),s=i.error??i.results.find(a=>a.error)?.error;if(s)throw new Error(s);return i.results.map(
(a,l)=>({columns:a.columns??[],rows:o[l]??[]}))}var Da=300,jt=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),Se=e=>e===null?"":e instanceof Uint8Array?`x'${jt(e)}'`:String(e);function Le(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${jt(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,Da).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function Pe(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:Se(e)}var os=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Ne=e=>typeof e=="number"||typeof e=="bigint"||e instanceof he,oe=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Oa.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Oa=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var H=x(null),Nn=x(""),ss='SELECT m.name, c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c',qa=[
`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('table', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`${ss} WHERE m.sql LIKE 'CREATE T\
ABLE%' ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_foreign_key_list(m.name) f WHERE \
m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index_list(m.name) i J\
OIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
G=e=>e==null?"":String(e);function Ia([e,t,n,o,i]){let s=new Map;for(let[a,l,c,p]of e?.rows??[]){let u={name:G(a),type:G(l),withoutRowid:c===1,sql:G(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[a,l,c,p,u,f,m]of t?.rows??[]){if(m===1)continue;let d={name:G(l),type:G(c).toLowerCase(),notNull:p===
1,key:Number(f),generated:m!==0};s.get(G(a))?.columns.push({...d,default:u===null?null:G(u)})}for(let[a,l,c,p,u,f]of n?.rows??[]){let m=s.get(G(a))?.foreignKeys??
[],d=m.find(g=>g.id===l)??{id:Number(l),from:[],table:G(p),to:[],onDelete:G(f)};m.includes(d)||m.push(d),d.from.push(G(c)),u!==null&&d.to.push(G(u))}for(let[a,l,
c,p,u]of o?.rows??[]){let f=s.get(G(a))?.indexes??[],m=f.find(d=>d.name===l)??{name:G(l),unique:c===1,isExplicit:p==="c",columns:[]};f.includes(m)||f.push(m),m.
columns.push(u===null?"(expression)":G(u))}for(let[a,l,c]of i?.rows??[])s.get(G(a))?.triggers.push({name:G(l),sql:G(c)});for(let a of s.values())for(let l of a.
foreignKeys)l.to.length===0&&(l.to=wr(s.get(l.table)));return{tables:[...s.values()]}}var wr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(
t=>t.name);async function Ua(e,t){let n=e.filter(([,a])=>a!=="table").map(([a])=>({sql:`${ss} WHERE m.type <> 'trigger' AND m.name = ${Pe(G(a))}`})),o=[];if(n.length===
0)return o;let i=`/db/query?${pt}&skip_statistics&level=${t}`,s=await we(i,n,(a,l,c)=>(o.push(...c),!0));if(s.error)throw new Error(s.error);return o}async function ue(e="\
weak"){try{let t=await gt(qa,`&level=${e}`),[n,o]=t;n&&o&&(o.rows=o.rows.concat(await Ua(n.rows,e))),H.value=Ia(t),Nn.value=""}catch(t){if(e!=="none")return ue(
"none");Nn.value=t.message}}var is=e=>["CREATE","DROP","ALTER"].includes(e);var kt=x(null),as=0;function ee(e,t="status"){kt.value={text:e,role:t},clearTimeout(as),as=setTimeout(()=>kt.value=null,4e3)}async function W(e,t="Copied."){if(navigator.
clipboard)await navigator.clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).
append(n),n.select(),document.execCommand("copy"),n.remove()}ee(t)}function ls(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),
o.download=t,o.click(),setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}function J({name:e}){return r(S,{children:e.split(/(?<=_)(?!_)/).flatMap((t,n)=>n===0?t:[r("wbr",{}),t])})}var z=x(null);function Me(e){let t=q(null);return ce(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function cs(){let e=z.value;return e&&r(Ba,{options:e},e.title)}function Ba({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>z.value=null,i=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),z.value===e&&o()}catch(l){let c=l instanceof Y&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:a}=e;return r(Me,{label:e.title,onClose:o,children:[r("h2",{children:r(J,{name:e.title})}),r("ul",{children:e.
lines.map(l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>W(
kn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(Ha,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),i()},children:[a&&r("label",{class:"typed",children:["Type ",r("code",{children:a}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||a!==void 0&&t.typed!==a,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function Ha({permission:e}){let[t,n]=_(je.peek()??{name:"",password:""}),o=i=>{
let s={...t,...i};n(s),s.name&&s.password&&(je.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:i=>o({name:i.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:i=>o({password:i.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Mn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:ft.value,disabled:e,onChange:t=>ft.value=t.currentTarget.checked})," ","Foreign keys"]})}var An=()=>ft.value?["Foreign keys a\
re enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];function Tt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new he(Fa(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var Fa=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function us(e){let t=Tt(e);return t===null?"NULL":t instanceof
he?"number":t instanceof Uint8Array?"blob":"text"}var Sr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function ds(e,t){let n=Sr(e).map(i=>Tt(t[i]??""));return e.
parameters.length>0&&e.parameters.every(i=>!i.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((i,s)=>[i.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var Vt=x(null);function Fe(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Vt.value=Vt.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var Dn=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function ps(){let e=q(null),t=Vt.value;if(M(()=>{let s=()=>Vt.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),M(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let a=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Vt.value=null,t.button.focus()),l&&(s.preventDefault(),a.at((a.indexOf(document.activeElement)+l)%a.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,i={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:i,onKeyDown:n,children:t.actions.map(({name:s,red:a,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:a?"red":"",onClick:c,children:s}))})}var Xe=26,ms=3,Wa=100,kr=360,Ka=64,ja=15e6,Va=0,xr=document.createElement("canvas").getContext("2d");function Ga(e){return xr?(xr.font="600 12px system-ui, sans\
-serif",Math.ceil(xr.measureText(e).width)+28):kr}var On=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#i.className="\
grid-space",this.#i.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#i),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#i=document.createElement(
"div");#a=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++Va}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#i.style.height=`${Math.min(ja,t*Xe)}px`,this.#o&&this.#o.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
i=Math.min(Wa,this.#e),s=Array.from({length:i},(g,h)=>h);this.#c=t.map((g,h)=>{let v=s.map(b=>n(b,h)).filter(b=>b!==null);return this.options.numeric?.[h]??(v.length>
0&&v.every(Ne))});let a=t.map(g=>Math.min(kr,Ga(this.options.sortable?`${g} \u2193`:g)));this.#l=a.map((g,h)=>{let v=Math.max(...s.map(b=>Le(n(b,h)).length),4);
return Math.round(Math.min(kr,Math.max(56,g,v*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((g,h)=>g+h,l)-c,u=Math.min(c,Math.max(Ka,a.at(-1)??
0)),f=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(g=>`${g}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${f}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+f}px`),this.#m()}#m(){let t=this.options.columns.map((n,o)=>{let i=document.
createElement("div");i.setAttribute("role","columnheader"),i.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),i.append(s),o===this.#s&&(i.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),i});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:i,link:s,numbered:a=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${i?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Xe}px`;let p=document.createElement("span");p.className="grid-number",a&&(p.textContent=C(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let f=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${f===null?"null":this.#c[u]?"num":""} ${i?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let g=f===null?void 0:s?.(l,u);if(g){
let h=document.createElement("a");h.href=g,h.tabIndex=-1,h.textContent=Le(f),m.append(h)}else m.textContent=Le(f);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Xe)-ms),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Xe)+2*ms);for(let[s,a]of this.#a)!t&&s>=n&&s<o||(a.remove(),
this.#a.delete(s));let i=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#a.has(s))continue;let a=this.#g(s);this.#a.set(s,a),i.append(a)}this.#i.
append(i),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,i=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),i&&this.#_(Number(i))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let i=this.#u(...this.#t);i?.classList.add("at"),i&&(i.id=`${this.#d}-at`)}#u(t,n){return this.#a.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Xe,[i,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Xe>this.element.scrollTop+s-i&&(this.element.scrollTop=o+Xe-s+i);let a=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;a<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:a),a+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
a+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#m(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#o=null;return}let n=a=>a===null?0:Ne(a)?1:typeof a=="string"?2:3,o=Array.from({length:this.#e},(a,l)=>this.options.value(l,t)),i=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(a,l)=>l).sort((a,l)=>{let[c,p]=[o[a],o[l]],u=(i[a]??0)-(i[l]??0);return u?u*s:c<p?-s:c>p?s:a-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,i=Math.max(1,Math.floor(this.element.clientHeight/Xe)-2),s=t.ctrlKey||t.metaKey,a=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?a:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-i,o],PageDown:[n+i,o],Home:[0,o],End:[a,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
W(Se(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function qn(e){let t=q(null),n=q(null);return ce(()=>{let o=new On(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ce(()=>n.current?.setRowCount(e.rows),[e.rows]),ce(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var za=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,Qa=e=>e>=1e9&&e<4e9;function Tr(e){if(Ne(e))return[Number(
e),Number(e)/1e3].find(Qa)??NaN;let t=typeof e=="string"&&za.exec(e);if(!t)return NaN;let[,n,o="01",i="00",s="00",a="Z"]=t;return Date.parse(`${n}-${o}T${i}:${s}${a}`)/
1e3}function fs(e,t,n){let o=[];for(let i of e){let[s,a]=[i[t]??null,i[n]??null];if(s===null)continue;let l=Tr(s);if(Number.isNaN(l))return null;o.push({time:l,
value:Ne(a)&&Number.isFinite(Number(a))?Number(a):null})}return o.sort((i,s)=>i.time-s.time),o[0]?.time===o.at(-1)?.time?null:[o.map(i=>i.time),o.map(i=>i.value)]}var Cr=40,Ja=100;function hs({result:e}){let{columns:t,rows:n,count:o}=e,[i,s]=_(null),[a,l]=_(null),c=t.map((b,w)=>n.slice(0,Ja).map(y=>y[w]??null).filter(y=>y!==
null)),p=c.map(b=>n.length>0&&b.every(Ne)),u=c.map(b=>b.length>0&&b.every(w=>!Number.isNaN(Tr(w)))),f=p.findLastIndex((b,w)=>b&&!u[w]),m=i??(f>=0?f:p.lastIndexOf(
!0)),d=u.findIndex((b,w)=>b&&w!==m),g=a??(d>=0?d:Math.max(0,p.indexOf(!1))),h=ve(()=>g===m?null:fs(n,g,m),[n,o,g,m]);if(m<0)return r("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let v=(b,w,y,R)=>r("label",{class:"pick",children:[b," ",r("select",{value:w,onChange:O=>y(Number(O.currentTarget.
value)),children:t.map((O,te)=>R(te)&&r("option",{value:te,children:O}))})]});return r("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-lab\
el":"Chart",children:[r("p",{children:[v("Values",m,s,b=>p[b]===!0)," ",v("Labels",g,l,()=>!0),h&&r("span",{class:"soft",children:[" ","Showing ",N(h[0].length,
"row"),". Drag to zoom, and double-click to reset."]}),!h&&n.length>Cr&&r("span",{class:"soft",children:[" Showing the first ",Cr," rows."]})]}),h?r(Ya,{name:t[m]??
"",series:h}):r(Xa,{rows:n.slice(0,Cr),labels:g,values:m})]})}function Ya({name:e,series:t}){let n=q(null),[o,i]=_(null),[s,a]=_("");return M(()=>{import("./plot.js").
then(i,()=>a("Could not load the chart. Reload the page."))},[]),M(()=>n.current?o?.mountPlot(n.current,e,t):void 0,[o,e,t]),s?r("p",{role:"alert",children:s}):
r("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function Xa({rows:e,labels:t,values:n}){let o=s=>Math.abs(Number(s[n]??0)),i=Math.max(...e.
map(o),Number.MIN_VALUE);return r("div",{class:"bars",children:e.map(s=>r("div",{children:[r("span",{title:Le(s[t]??null),children:Le(s[t]??null)}),r("i",{style:{
width:`${o(s)/i*55}%`}}),r("b",{children:Le(s[n]??null)})]}))})}var gs=1e4,bs=e=>`"${e.replaceAll('"','""')}"`,Er=e=>/^\s|\s$|[",;|\t\r\n]/.test(e)?bs(e):e,Za=/^(|NA|#?N\/A|n\/a|NULL|null|None|NaN|nan|\\N|\\x[\da-fA-F]*|[-+]?\d+([.\u00a0\u202f]\d{3})+|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/,
el=/int|real|double|float|decimal|num|bool/i;function vs(e,t=""){return e===null?"":e instanceof Uint8Array?`\\x${jt(e)}`:typeof e!="string"?String(e):Za.test(e)||
el.test(t)?bs(e):Er(e)}var _s=e=>typeof e=="string"?Er(e.replace(/^(?=\s*[=+\-@])/,"'")):vs(e),ys=e=>e.replace(/[\\`*[\]<>&~|]|(?<![^\W_])_|_(?![^\W_])/g,"\\$&");
function tl(e){return e instanceof Uint8Array?`{"$blob":"${jt(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ws={csv:e=>`${e.map(Er).join()}\
\r
`,spreadsheet:e=>`\uFEFF${e.map(_s).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.map(ys).join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function Ss(e,t,n,o,i){return e==="csv"&&o.every(s=>s===null)?`${o.map(()=>"\\N").join()}\r
`:e==="csv"?`${o.map((s,a)=>vs(s,n[a])).join()}\r
`:e==="spreadsheet"?`${o.map(_s).join()}\r
`:e==="markdown"?`| ${o.map(s=>ys(Le(s))).join(" | ")} |
`:`${i?"":`,
`}{${o.map((s,a)=>`${JSON.stringify(t[a])}:${tl(s)}`).join()}}`}var xs=e=>e==="json"?`
]
`:"";function ks(e,t,n,o=[]){return ws[e](t)+n.map((i,s)=>Ss(e,t,o,i,s===0)).join("")+xs(e)}async function In(e,t){let{columns:n,types:o}=t,i=[],s=0,a=p=>{for(let u=0;u<
p.length;u+=gs)i.push(p.slice(u,u+gs).map(f=>Ss(e,n,o,f,s++===0)).join(""));return!0};if(t.state==="truncated"){ee("Fetching all rows\u2026");let p=await we(`/d\
b/query?${pt}&level=${t.level}`,[t.statement],(f,m,d)=>({columns:n,types:o}=m,a(d))),u=p.error??p.results[0]?.error;if(u)return ee(`Download failed: ${u}`)}else
a(t.rows);let[l,c]=e==="json"?["result.json","application/json"]:["result.csv","text/csv"];ls([ws[e](n),...i,xs(e)],l,c),ee(`${N(s,"row")} saved.`)}var nl=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*Un(e){for(let t of e.matchAll(nl)){let n=t[0],[o,i]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:i}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:i}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:i}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:i})}}var rl=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),ol=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),xe=e=>rl.has(e.verb);function Ae(e){let t=[],n=[];for(let o of Un(e))o.kind!=="end"||sl(n)?n.push(o):(n.length&&t.push(Ts(
e,n)),n=[]);return n.length&&t.push(Ts(e,n)),t}function sl(e){let t=e.slice(0,4).map(i=>i.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function Ts(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],i=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:il(t),parameters:i.filter((s,a)=>s==="?"||i.indexOf(s)===a),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function il(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let[o,i]of e.entries())if(i.kind==="open"&&n++,i.kind==="close"&&n--,n===0&&
e[o-1]?.kind==="close"&&ol.has(i.text.toUpperCase()))return i.text.toUpperCase();return t}function Cs(e){if(e.verb!=="DROP")return;let t=[...Un(e.sql)],n=(i,s)=>t[i]?.
text.toUpperCase()===s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function Es(e){if(e.verb!=="UPDATE"&&e.verb!=="DELETE")
return!1;let t=0;for(let n of Un(e.sql))if(n.kind==="open"&&t++,n.kind==="close"&&t--,t===0&&n.kind==="word"&&n.text.toUpperCase()==="WHERE")return!1;return!0}var al=80,
ll=24;function $s(e){if(e.length<=al)return e;let t=0,n,o="";for(let i of Un(e)){i.kind==="open"&&t++,i.kind==="close"&&t--,i.kind==="end"&&(n=void 0);let s=t===
0?i.text.toUpperCase():"";if((s==="SELECT"||s==="DISTINCT"&&o==="SELECT")&&(n=i.to),s==="FROM"&&o!=="DISTINCT"&&n!==void 0)return i.from-n>ll?`${e.slice(0,n)} \u2026\
 ${e.slice(i.from)}`:e;o=s}return e}function $r(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var cl=1e5,ul=64*1024*1024,Rs=1e3,dl=5,Qt=x([]),ge=x(null),de=x(null),F=x(null),bt="failed",Ct="new";addEventListener("pagehide",()=>{F.value&&ne("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":F.value},keepalive:!0}).catch(()=>{}),F.value=null});function Jt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${pt}&timings`}var Gt=[];function Yt(){Qt.value=Gt.map(e=>({
...e}))}function Ls(e,t,n){return{part:e,statement:t,state:"running",columns:[],types:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}
function Rr(e,t,n){let o=0,i=!1;return(s,a,l)=>{let c=e[s];if(!c)return!0;c.columns=a.columns,c.types=a.types;let p=n?cl-c.rows.length:1/0;for(let u of l.length>
p?l.slice(0,p):l)c.rows.push(u);return o+=l.reduce((u,f)=>u+f.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,
c.seconds=(performance.now()-t)/1e3,i||(i=!0,requestAnimationFrame(()=>{i=!1,Yt()})),!n||l.length<=p&&o<ul}}var Ps=e=>["INSERT","REPLACE","UPDATE","DELETE","WIT\
H"].includes(e),Bn=({verb:e,words:t})=>Ps(e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function Lr(e,t,n){let o=(performance.now()-n)/1e3;e.
forEach((i,s)=>{let a=t.results[s];i.seconds=o,i.servedBy=t.servedBy,i.index=t.index,i.columns=a?.columns??i.columns,i.affected=Ps(i.part.verb)?a?.rows_affected??
0:void 0,i.warning=a?.warning??"",i.lastId=a?.last_insert_id,i.error=a?.error??t.error??(a||t.isTruncated?"":"Skipped because an earlier statement failed."),i.state=
t.isTruncated?"truncated":i.error?"failed":"done"}),Yt()}function zt(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Yt()}async function Ns(e,t,n){
let o=`/db/query${Jt(t)}`;for(let i=1;;i++){let s=performance.now();try{let a=await(Bn(e.part)?He:we)(o,[e.statement],Rr([e],s,!0),{signal:n});return de.value=null,
Lr([e],a,s)}catch(a){if(!(a instanceof Y&&a.status===503&&i<dl)||n.aborted)return i>1&&(de.value=null),zt([e],a,n);de.value={text:`${a.message.replace(/\.$/,"")}\
. Retrying in 1 s.`},await new Promise(c=>setTimeout(c,Rs))}}}async function Ms(e,t,n,o){let i=performance.now(),s=()=>{Os(async a=>Ms(e,t,n,a))};try{let a=e.map(
m=>m.statement),c=`${e.some(m=>xe(m.part)||/\breturning\b/i.test(m.part.sql))?"/db/request":"/db/execute"}${Jt(t)}`,u=await(e.some(m=>Bn(m.part))?He:we)(c,a,Rr(
e,i,!1),{signal:o,headers:{"idempotency-key":n}});Lr(e,u,i);let f=e.some(m=>m.error);u.code==="outcome_unknown"?de.value={text:"The outcome of this write is unk\
nown. It is safe to retry: the write will not be applied twice.",retry:s}:f&&e.length>1&&(de.value={text:"All statements were rolled back."}),!f&&e.some(m=>is(m.
part.verb))&&ue()}catch(a){zt(e,a,o),a instanceof Y&&a.status===503?de.value={text:"Nothing was written.",retry:s}:(a instanceof $e||o.aborted)&&(de.value={text:"\
The outcome of this write is unknown. It is safe to retry: the write will not be applied twice.",retry:s})}}var pl=["COMMIT","END","ROLLBACK"],Pr=e=>pl.includes(
e.verb)&&!e.words.has("to");function ml(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(
t).some(n=>Pr(n.part))}async function fl(e){let t=await we("/db/request",[ht()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.
error;if(n||!t.session)throw new Error(n??"The node did not start a session.");return t.session}async function As(e,t,n,o,i){let s=F.value?F.value===bt&&e.verb===
"BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(F.value===bt){if(Ct="new",!s&&!Pr(e))throw new Error("Skipped because the transaction has failed. Roll it back\
 and start a new one.");if(!s){if(F.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: \
the transaction has already failed")}}s&&(F.value=bt),Ct==="new"&&(Ct=await fl(i));let a={"x-quorlite-session":Ct};!s&&F.value&&(a["x-quorlite-transaction"]=F.value);
let l=await we(`/db/request${n}`,[t],o,{signal:i,headers:a});return l.session&&l.code!=="outcome_unknown"&&(Ct=l.session,F.value=l.transaction??(s?bt:null)),l}async function hl(e,t,n){
F.value||(Ct="new");for(let[o,i]of e.entries()){let s=performance.now();try{Lr([i],await As(i.part,i.statement,Jt(t),Rr([i],s,!1),n),s)}catch(a){let l=a instanceof
Y&&a.status===409||n.aborted,c=Pr(i.part);l&&F.value&&!((c||i.part.verb==="RELEASE")&&n.aborted)&&(F.value=c?null:bt),zt([i],a instanceof Y&&a.status===409?new Error(
JSON.parse(a.message).error):a,n)}if(i.error)return zt(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function Nr(e){try{let{error:t}=await As(
{verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(t);de.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){
let n=t instanceof Y&&t.status===409;n&&(F.value=null),de.value={text:n?JSON.parse(t.message).error:t.message}}}var vt=x(null);function Hn(){vt.value?.abort(),vt.
value=null}async function Ds(e){let t=new AbortController,{signal:n}=t;for(vt.value=t;!n.aborted&&Gt[0];){let{part:o,statement:i}=Gt[0];try{let s=await ne(`/db/\
subscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},body:mt([i]),signal:n});for await(let a of xn(s)){let{error:l}=JSON.parse(
a);if(l)throw new Y(200,l);let c=Ls(o,i,e.level);if(await Ns(c,e,n),n.aborted)return;Gt=[c],Yt()}}catch(s){if(n.aborted)return;if(s instanceof Y&&s.status!==503)
return de.value={text:`Could not watch this query: ${s.message}`},Hn()}await new Promise(s=>setTimeout(s,Rs))}}async function Os(e){Hn(),ge.value?.abort();let t=new AbortController;
ge.value=t,de.value=null;try{await e(t.signal)}finally{ge.value===t&&(ge.value=null)}}function qs(e,t){let n=e.map(({part:o,statement:i})=>Ls(o,i,t.level));return Gt=
n,Yt(),Os(async o=>{if(F.value||ml(n))return hl(n,t,o);if(n.some(i=>!xe(i.part)))return Ms(n,t,Ye(),o);for(let i of n)o.aborted?zt([i],null,o):await Ns(i,t,o)})}
function Is(e,t,n){if(!xe(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",i=o?n||"the lea\
der":t||"this node";return`read on ${i}${i===n&&(o||ze.value)?", the leader,":""} at level ${e.level}`}var gl=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function bl(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${N(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${N(e.count,"row")}`}function Us({settings:e}){let[t,n]=_(0),[o,
i]=_("rows"),s=Qt.value,a=s[0]?.rows;M(()=>n(Math.max(0,s.length-1)),[a]);let l=s.findIndex(p=>p.state==="failed");M(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:bl(p)})]})),r("span",{class:"grow"}),xe(c.part)&&s.length===1&&!F.value&&
(c.state==="done"||vt.value)&&r("button",{"aria-pressed":vt.value!==null,title:"Refresh the result whenever it changes",onClick:()=>vt.value?Hn():void Ds(e),children:"\
Watch"}),xe(c.part)&&gl.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>i(p),children:u}))]}),r(vl,{}),r(_l,{result:c,view:xe(c.part)?o:"rows"}),r(yl,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:ge.value?"Running\u2026":"Run a statement to see its results here."})}function vl(){
let e=de.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function _l({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(Ar,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${N(e.affected,"row")} changed${e.index?` at log \
index ${C(e.index)}`:""}.`,a=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+a}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(hs,{result:e},e.columns.
join());let i={columns:e.columns,value:(s,a)=>e.rows[s]?.[a]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,a)=>o(Se(e.rows[s]?.[a]??null))};return r(
S,{children:[r(qn,{source:e.rows,rows:e.count,options:i}),n!==null&&r(Me,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),
r("form",{onSubmit:s=>{s.preventDefault(),o(null)},children:[r("button",{type:"button",class:"plain",onClick:()=>W(n),children:"Copy"}),r("button",{class:"plain",
autofocus:!0,children:"Close"})]})]})]})}function Mr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"full index scan":"full tabl\
e scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Ar({statement:e}){let[
t,n]=_(null);M(()=>{n(null);let i={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};gt([i],"&level=none").then(([s])=>{let a=new Map([[0,-1]]),l=(s?.rows??[]).map(([c,p,
,u])=>{let f=(a.get(p)??-1)+1;return a.set(c,f),{depth:f,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=ve(()=>Array.isArray(t)&&t.some(i=>Mr(i)==="full t\
able scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"result-body",children:r(
"p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"plan",children:t.
map(i=>r("li",{class:Mr(i)==="full table scan"?"warn":"",style:{marginLeft:`${i.depth*24}px`},children:[r("code",{children:i.text}),r("span",{children:Mr(i)})]}))}),
t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every row of the ta\
ble. An index on the columns in the WHERE clause may avoid this."})]})}function yl({result:e,settings:t}){let{columns:n,rows:o,state:i}=e,s=xe(e.part)?`/db/quer\
y${Jt(t)}`:"/db/request",a={type:"application/json",body:mt(Bn(e.part)?[ht(),e.statement]:[e.statement])},l=c=>()=>W(ks(c,n,o,e.types),`${N(o.length,"row")} cop\
ied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[i==="running"&&"Running\u2026 ",n.length>0&&`${i==="truncated"?"First ":""}${N(e.
count,"row")} in `,xt(e.seconds)]}),r("span",{children:i==="failed"?"":Is(e,P.value,X.value)}),i==="truncated"&&r("span",{children:"Result truncated. Use Downlo\
ad to get all rows."}),r("span",{class:"grow"}),n.length>0&&i!=="running"&&r(S,{children:[r(Fe,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("\
csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Fe,{label:"Download all rows",actions:()=>[{name:"\
Download CSV",run:()=>{In("csv",e)}},{name:"Download for a spreadsheet",run:()=>{In("spreadsheet",e)}},{name:"Download JSON",run:()=>{In("json",e)}}],children:"\
Download\u2026"})]}),r("button",{onClick:()=>W(kn(s,a),"Copied as a curl command."),children:"Copy as curl"})]})}function Bs(e,t){let n=e.filter(Es),o=n.length>0?[wl(n)]:[],i=[...new Set(e.flatMap(l=>Cs(l)??[]))];if(i.length>0){let l=i.length===1?"table":"tables";return{title:`\
Drop ${l} ${ye(i)}?`,lines:[`All rows in the ${l} will be deleted on every node.`,...t,...o,"After the change is committed, you can undo it only by restoring a \
backup."],confirmLabel:`Drop ${l}`}}if(n.length===0)return;let s=new Set(n.map(l=>l.verb)),a=s.size>1?"Change":s.has("DELETE")?"Delete":"Update";return{title:`${a}\
 all rows?`,lines:[...o,"After the change is committed, you need a backup or the log archive to undo it."],confirmLabel:`${a} all rows`}}function wl(e){let[t]=e;
return t&&e.length===1?`The ${t.verb} on line ${t.line} has no WHERE clause, so it applies to every row of its table.`:`${e.length} statements, starting on line\
 ${t?.line}, have no WHERE clause, so they apply to every row.`}var Sl=100;function Dr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var Wn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),be=x(
Dr("query.text","")),Zt=x(0),Xt=x({}),et=x(Dr("query.history",[])),Ze=x({level:"weak",freshness:"",strict:!1,...Dr("query.settings",{})}),pe=null;function $t(e){
be.value=e,pe?.setText(e),location.hash="query"}function Kn(){let e=pe?.selection();if(e&&e.from!==e.to){let n=be.value.slice(0,e.from).split(`
`).length-1;return Ae(be.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=$r(Ae(be.value),Zt.value);return t?[t]:[]}function Et(e){if(pe?.closeCompletion(),
e.length===0||D.value)return!0;let t=Bs(e,An());return t?z.value={...t,kind:"danger",permission:"execute",run:async()=>Hs(e)}:Hs(e),!0}function Hs(e){pe?.markErrorLine(
0);let t=be.value.trim();et.value=[t,...et.value.filter(o=>o!==t)].slice(0,Sl),Wn("query.history",et.value);let n=e.map(o=>({part:o,statement:ds(o,Xt.value)}));
qs(n,Ze.value).then(()=>pe?.markErrorLine(Qt.value.find(o=>o.state==="failed")?.part.line??0))}function xl(){let e=be.value,t=e===""?0:et.value.indexOf(e)+1;if(e!==
""&&t===0||e.includes(`
`))return!1;let n=et.value[t];return n===void 0||e!==""&&Zt.value!==e.length?!1:(pe?.setText(n),!0)}function kl(){let e=q(null),[t,n]=_("");M(()=>{let i=!1;return import("./editor.js").
then(({mountEditor:s})=>{i||!e.current||(pe=s(e.current,{text:be.value,statements:Ae,onChange:(a,l)=>{be.value=a,Zt.value=l,Wn("query.text",a)},keys:{"Mod-Enter":()=>Et(
Kn()),"Mod-Shift-Enter":()=>Et(Ae(be.value)),ArrowUp:xl}}),Zt.value=0,o(),pe.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{i=!0,pe?.destroy(),
pe=null}},[]);let o=()=>pe?.setSchema(Object.fromEntries((H.value?.tables??[]).map(i=>[i.name,i.columns.map(({name:s,type:a})=>({label:s,detail:a}))])));return M(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Tl(){let e=H.value?.tables??[],t=new Set(Ae(be.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(S,{children:(n.length?n:e).map(
o=>r(S,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:r(J,{name:o.name})})}),n.length>0&&r("ul",{children:o.columns.map(
i=>r("li",{children:[i.name,r("span",{children:[i.type,i.key>0&&", key"]})]}))})]}))})}function Cl(){if(et.value.length===0)return r("p",{class:"soft",children:"\
Queries that you run appear here. The history is stored in this browser."});let e=()=>{et.value=[],Wn("query.history",[])};return r(S,{children:[r("ul",{class:"\
history",children:et.value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>{pe?.setText(t),pe?.focus()},children:t.replace(/\s+/g," ").slice(0,80)})}))}),
r("button",{class:"plain",onClick:e,children:"Clear"})]})}var en=x([]);function Fn(){document.hidden||D.value||!k("leader-ops")||re("/quorlite/queries").then(({
queries:e})=>en.value=e,()=>{})}function El(){if(!k("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permissio\
n."});if(en.value.length===0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>ne(`/quorlite/queries?id=${t}`,{method:"DELET\
E"}).then(Fn,Fn);return r("ul",{class:"reads",children:en.value.map(({id:t,sql:n,age:o,client:i})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g,
" ").slice(0,60)}),r("span",{children:[V(o),", ",i??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var Fs={Tables:Tl,History:Cl,Running:El};
function $l(){let[e,t]=_("Tables");M(()=>{Fn();let o=setInterval(Fn,3e3);return()=>clearInterval(o)},[]);let n=Fs[e];return r("aside",{class:"sidebar","aria-lab\
el":"Query tools",children:[r("div",{class:"tabs",children:Object.keys(Fs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&
en.value.length>0&&r("em",{children:en.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Rl(e){
e.key!=="Enter"||e.ctrlKey||e.metaKey||(e.preventDefault(),Et(Kn()))}function Ll({parts:e}){let t=[...new Set(e.flatMap(Sr))];return r(S,{children:t.map(n=>r("l\
abel",{class:"parameter",children:[r("code",{children:n}),r("input",{value:Xt.value[n]??"",size:12,"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,
onInput:o=>Xt.value={...Xt.value,[n]:o.currentTarget.value},onKeyDown:Rl}),r("span",{class:"faint",children:us(Xt.value[n]??"")})]}))})}function Pl(){let e=Ze.value,
t=n=>{Ze.value={...e,...n},Wn("query.settings",Ze.value)};return r(S,{children:[e.level==="none"&&r(S,{children:[r("label",{class:"pick",children:["Freshness","\
 ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"\
checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.checked})})," ","strict"]})]}),r("label",{class:"pick",children:["Read co\
nsistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:rs.map(n=>r("option",{children:n}))})]})]})}function Nl(e){e.defaultPrevented||
e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),Et(e.shiftKey?Ae(be.value):Kn()))}function Ws(){M(()=>{ue()},[]);let e=Ae(be.value),t=$r(e,Zt.value),
n=ut.value&&t!==void 0&&!xe(t),o=k("execute");return r("section",{class:"page query",onKeyDown:Nl,children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{
class:"write-area",children:[r(kl,{}),r($l,{})]}),r("div",{class:"run",children:[ge.value?r("button",{class:"main",onClick:()=>ge.value?.abort(),children:"Stop"}):
r("button",{class:"main",disabled:!t||n||D.value!==null,onClick:()=>Et(Kn()),children:["Run ",r("kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"\
plain",disabled:ge.value!==null||ut.value||D.value!==null,onClick:()=>Et(e),children:"Run all"}),F.value&&r(S,{children:[r("span",{children:F.value===bt?"The tr\
ansaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:ge.value!==null,onClick:()=>Nr("COMMIT"),children:"Commit"}),
r("button",{disabled:ge.value!==null,onClick:()=>Nr("ROLLBACK"),children:"Roll back"})]}),r(Ll,{parts:t?[t]:[]}),n&&!Cn("no_leader")&&r("span",{class:"soft",children:"\
Writes are unavailable until a leader is elected."}),ut.value&&!n&&Ze.value.level!=="none"&&r("button",{onClick:()=>Ze.value={...Ze.value,level:"none"},children:"\
Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Ve.value.user?`${Ve.value.user} has`:"You have"," read-only access."]}),r(
"span",{class:"grow"}),r(Mn,{disabled:F.value!==null}),r(Pl,{})]}),r(Us,{settings:Ze.value})]})}var Ir="/quorlite/statements",Ks="Statement statistics",Or=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:xt(e),qr=[{field:"calls",label:"Calls",format:C},{field:"\
total_time",label:"Total time",format:Or},{field:"mean_time",label:"Mean",format:Or},{field:"max_time",label:"Max",format:Or},{field:"rows",label:"Rows",format:C},
{field:"errors",label:"Errors",format:C},{field:"full_scans",label:"Full scans",format:C}];function Ml(e){z.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Ir},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await re(`${Ir}?${yr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ye(n)} did not respond. The statistics of the other nodes were reset.`)}}}function Al({statement:{sql:e,has_plan:t}}){let n=ve(()=>({sql:e,values:Ae(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?k("query")?r(Ar,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>$t(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>W(e),children:"Copy"})]})]})}function Dl({statements:e,sort:t,onSort:n}){
let[o,i]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),qr.map(({field:s,label:a})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:a})}))]})}),
r("tbody",{children:e.map(s=>r(S,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>i(s.id===o?"":s.id),
children:r("code",{children:s.id===o?s.sql:$s(s.sql)})})}),qr.map(({field:a,label:l,format:c})=>r("td",{class:`num ${s[a]===0?"faint":a}`,"data-label":l,children:c(
s[a])}))]}),s.id===o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+qr.length,children:r(Al,{statement:s})})})]},s.id))})]})})}function Ol(){let[e,t]=_("t\
otal_time"),[n,o]=_(""),i=$n(`${Ir}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=i;return r("section",{class:"page activity",children:[r("div",{class:"\
headline",children:r("div",{children:[r("h1",{children:Ks}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement\
 to see its query plan."})]})}),r("div",{class:"toolbar",children:[U.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:a=>o(
a.currentTarget.value),children:[r("option",{value:"",children:"All nodes"}),U.value.map(({id:a})=>r("option",{value:a,children:a}))]})]}),r("span",{class:"grow"}),
r("button",{class:"plain",onClick:i.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>Ml(i.reload),children:"Reset\u2026"})]}),r(Rn,{activity:i}),
!s&&!i.error&&r("p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(
S,{children:[r(Dl,{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,N(s.
count,"statement"),".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function js(){return k("leader-ops")?r(
Ol,{}):r(Ln,{title:Ks,permission:"leader-ops"})}var ql=5e3,Vs=x(null);async function Ur(){try{Vs.value=(await ne("/version")).headers.get("x-quorlite-cluster-name")}catch{setTimeout(Ur,ql)}}function Gs(){return r(
"span",{class:"cluster-name",children:Vs.value??"Quorlite"})}var Br=1e3,zs=["zero","one","two","three","four"],Il=e=>e.voter||e.catching_up===!0;function jn(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,i])=>n+Number(o)*(t[i??""]??0),0)}var Ul={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Qs(e){let t=[Ul[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${Z(e.done_bytes)} of ${Z(
e.total_bytes)}`:e.done_bytes>0&&Z(e.done_bytes),o=e.seconds_left&&`about ${V(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function Js(e){return Hl(e)??Fl(e)??Bl(e)??jl(e)}function Bl({problems:e,members:t}){let n=Hr(e);return!n||t.every(o=>o.reachable)?n:{...n,faultTolerance:Kl(t)}}
function Hl({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${dt(e)}. Showing the last known state, and retrying every 2 s.`;return{
level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function Fl({isStatusDenied:e}){return e?{level:"",title:"You c\
annot view the cluster status.",text:"This requires the status permission."}:void 0}function Hr(e){let t=[];for(let i of e){let s=t.find(([{name:a,remedy:l}])=>a===
i.name&&l===i.remedy);s?s.push(i):t.push([i])}let[n,...o]=t.map(Wl);return n&&{...n,otherProblems:o}}function Wl(e){let[{severity:t,summary:n,description:o,remedy:i}]=e,
s=ye([...new Set(e.map(c=>c.node))].sort()),l=e.every(c=>c.description===o)?o:e.map(c=>`${c.description} (${c.node})`).join("; ");return{level:t==="critical"?"c\
ritical":"warn",title:`${s}: ${n}.`,text:`Details: ${l}. Remedy: ${i}.`}}function Ys(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any \
voter fails, writes will stop.":`The cluster can tolerate ${zs[t]??t} voter ${t===1?"failure":"failures"}.`}function Kl(e){let t=e.filter(s=>s.voter),n=t.filter(
s=>s.reachable&&!s.quarantine&&!s.blocked_index).length;if(n===t.length)return Ys(e);let o=`${n} of ${t.length} voters ${n===1?"is":"are"} available`,i=n-(Math.
floor(t.length/2)+1);return i<0?`${o}, which is not a quorum.`:i===0?`${o}. If another voter fails, writes will stop.`:`${o}. The cluster can tolerate ${zs[i]??
i} more ${i===1?"failure":"failures"}.`}function jl(e){let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let o=t.filter(Il),s=t.filter(
l=>l.catching_up||(e.lagOf(l)??0)>Br).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${V(c)} left`:""}.`});return o.length<=1?{level:"",
title:`${n} is the only voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the l\
eader, and ${o.length===2?"both":`all ${o.length}`} voters are up.`,text:[Ys(t),...s].join(" ")}}var Xs="application/json";function tn(e,t){let{method:n,path:o,type:i,body:s}=e.request,a=async()=>{await ne(o,{method:n,headers:i?{"content-type":i}:{},body:s}),
ee(t),await Go()};z.value={...e,run:a}}function Zs({id:e}){tn({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No \
writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Xs,body:JSON.stringify({id:e})},confirmLabel:"Transfe\
r leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function Vl(e){if(!e.voter)return"This node is a read replica, so the quorum is no\
t affected.";let t=U.value.filter(a=>a.voter&&a.id!==e.id),n=t.filter(a=>a.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the \
only voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum an\
d no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let i=n-o,s=`${t.length} voters will remain`;return i===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${i} of them can fail without losing the quorum.`}function ei(e){
let{id:t}=e;tn({title:`Remove ${t} from the cluster?`,lines:[Vl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Xs,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Vn(){tn({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A corrupt node resyncs automatically. If intact vo\
ters differ, you choose which of them to resync."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"\
Consistency check started.")}function Gn(){tn({title:`Compact the log on ${P.value}?`,lines:[`${P.value} truncates its log up to index ${C(Ft.value)}, but keeps\
 some trailing entries for slow followers.`,"A follower that is further behind has to download the whole database.","This does not create a backup. Nodes also c\
ompact their logs automatically."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Compact log",kind:"main",permission:"snapshot"},`Compacted the log on ${P.
value}.`)}function ti(){tn({title:`Resync ${P.value}?`,lines:[`${P.value} stops serving requests until it has downloaded the database from ${X.value}.`,"Use thi\
s if you know that this node's data is corrupt or has diverged.","Even if it is intact, the backups that it has taken as the leader become suspect, so an undo c\
annot use them."],request:{method:"POST",path:"/quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${P.value} is resyncing.`)}var Gl=5.2,Fr=10,nn=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Fr))/Gl).toFixed(4)})`,ke=(e,t="")=>`${e.api_addr??""}/console/${t}`,zl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Ql(e){return e.reachable?Je(e)?"stopped":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unreachable"}function Jl({
member:e,lag:t}){let n=Ql(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Fr&&r("i",{class:`gap ${n==="unreachable"?"unreachable":""}`,style:{left:nn(
t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:nn(t??0)}})]})}function Yl({member:e}){return e.reachable?Je(e)?r("span",{class:"state",
children:Je(e)}):e.leader?r(S,{children:"leader"}):e.id===P.value&&A.value?.store.raft?.state==="Candidate"?r(S,{children:"candidate"}):r(S,{children:e.catching_up?
"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function Xl(e){let t=e.reachable&&e.id!==P.value?[{name:"Op\
en console",href:ke(e)}]:[],n=e.voter&&e.reachable&&!Je(e)&&!e.leader&&X.value&&k("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Zs(e)}]:[],...e.
id===P.value&&X.value&&k("snapshot")?[{name:"Compact log\u2026",run:Gn}]:[],...e.id===P.value&&!e.leader&&k("load")?[{name:"Resync\u2026",red:!0,run:ti}]:[],...k(
"remove")&&X.value?[{name:"Remove\u2026",red:!0,run:()=>ei(e)}]:[]]}function Zl({member:e,gridRow:t}){let n=Wt(e),o=(n??0)>Br,i=n!==void 0&&e.reachable&&!Je(e)&&
!D.value,s=o?En(e.id):void 0,a=e.reachable?Je(e)?"warn":"":"critical",l=D.value?[]:Xl(e);return r("div",{class:`node ${a} ${(n??0)>Fr?"":"caught-up"}`,role:"row",
style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===P.value&&r("span",{class:"faint",children:" this node"})]}),r("span",{role:"ce\
ll",class:`role ${e.leader?"leader":""}`,children:r(Yl,{member:e})}),r("span",{class:"address",role:"cell",children:e.api_addr?r("a",{href:ke(e),children:zl(e)}):
r("span",{class:"faint",children:"\u2013"})}),r(Jl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[s!==void 0&&r("span",{class:"soft",children:[
V(s)," left"]}),(n??0)>=100?C(n??0):r("span",{class:"faint",children:i?"up to date":"unknown"})]}),r("span",{role:"cell",class:"time num",children:e.id!==P.value&&
e.time!==void 0?xt(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),r("span",{role:"cell",class:"mor\
e-cell",children:l.length>0&&r(Fe,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:r(Dn,{})})})]})}var ec=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,
"0"]];function ni(){let e=A.value?.store.raft?.purged_index??0,t=Ft.value-e,n=e>0&&t>2e4;return r("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[
r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r("span",{role:"columnheader",children:"Role"}),r("\
span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[r("span",{class:"title",children:"Entries behind"}),n&&
r("span",{class:"old",style:{right:`calc(100% - ${nn(t)} + 8px)`},children:"needs a snapshot"}),ec.map(([o,i])=>r("span",{class:"tick","aria-hidden":"true",style:{
left:nn(o)},children:i}))]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"columnheader",class:"num",children:"Latency"}),r("span",
{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"sr-only",children:"Actions"})})]}),r("i",{class:"l\
og","aria-hidden":"true",style:{gridRow:`1 / ${U.value.length+2}`},children:e>0&&r("i",{style:{width:nn(t)}})}),U.value.map((o,i)=>r(Zl,{member:o,gridRow:i+2},o.
id))]})}var Wr=x(null),tc=40,ri=6;function nc(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function rc(e,t,n){
let o=se-e.length;return e.map((i,s)=>{if(Number.isNaN(i))return"";let a=s>0&&!Number.isNaN(e[s-1]);return`${a?"L":"M"}${t(o+s).toFixed(1)} ${n(i).toFixed(1)}${a?
"":"h.1"}`}).join("")}function De({title:e,unit:t,lines:n,format:o=C,minScale:i=1,fixedScale:s,placeholder:a}){let l=q(null),[c,p]=_({width:400,height:116});ce(
()=>{let E=()=>{let We=l.current?.querySelector("svg")?.getBoundingClientRect();We?.width&&p({width:We.width,height:We.height})},B=new ResizeObserver(E);return l.
current&&B.observe(l.current),E(),()=>B.disconnect()},[]);let{width:u,height:f}=c,[m,d]=[u-tc,f-20],g=s??nc(Math.max(i*.98,...n.flatMap(E=>E.points.filter(B=>!Number.
isNaN(B))))),h=E=>E/(se-1)*m,v=E=>d-E/g*(d-ri),b=Wr.value,w=E=>E.points[b===null?E.points.length-1:b-(se-E.points.length)]??NaN,y=E=>!Number.isNaN(w(E))||n.every(
B=>Number.isNaN(w(B))),R=E=>E===n.length-1?"c1":"c2",O=E=>{let B=l.current?.getBoundingClientRect();B&&(Wr.value=Math.min(se-1,Math.max(0,Math.round((E.clientX-
B.left)/m*(se-1)))))},te=b===null?"now":`${Math.round((se-1-b)*Be/60)} min ago`;return r("figure",{class:"chart",ref:l,onPointerMove:O,onPointerLeave:()=>Wr.value=
null,children:[r("figcaption",{children:[r("b",{children:e}),!a&&n.map((E,B)=>y(E)&&r("span",{class:`key ${R(B)} ${n.length===1?"only":""}`,children:[E.name," ",
r("em",{children:Number.isNaN(w(E))?"\u2013":o(w(E))})," ",t]}))]}),a?r("p",{class:"placeholder soft",children:a}):null,r("svg",{role:"img","aria-label":`${e}, \
last 15 minutes`,children:[[0,.5,1].map(E=>r("line",{x1:"0",x2:m,y1:Math.round(v(g*E)),y2:Math.round(v(g*E))})),!a&&[.5,1].map(E=>r("text",{x:u,y:Math.round(v(g*
E))+4,"text-anchor":"end",children:o(g*E)})),!a&&n.map((E,B)=>r("path",{class:R(B),d:rc(E.points,h,v)})),b!==null&&!a&&r("line",{class:"cursor",x1:h(b),x2:h(b),
y1:ri,y2:d}),r("text",{class:"time",x:"0",y:f-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:f-4,"text-anchor":"end",children:te})]})]})}function _t({text:e}){let t=e.split(/`([^`]+)`/);return r(S,{children:t.map((n,o)=>o%2===0?n:r(oc,{code:n}))})}function oc({code:e}){return r(S,{children:[r("co\
de",{class:"inline",children:e}),/^quorlited? /.test(e)&&r("button",{class:"copy","aria-label":`Copy ${e}`,onClick:()=>W(e),children:"Copy"})]})}function oi(e,t){let n=a=>{let l=Date.parse(String(a));return l>0?`${V((Date.parse(e.node.current_time)-l)/1e3)} ago`:""},o=e.auto_backups;if(!o){if(t==="replic\
a")return"See a voter's console for the last backup";let a=n(e.last_backup_time);return a?`Last backup downloaded ${a}`:"No backup: automatic backups are not co\
nfigured"}let i=n(o.last_upload_time),s=n(o.archive?.recoverable_until);return s?`${i?`Last backup ${i}`:"Initial backup stored"}, log archived ${s}`:i?`Last ba\
ckup ${i}`:"No backup yet"}function zn(e=Ge.value){return Js({localId:P.value,leader:X.value,members:U.value,offlineSince:D.value,isStatusDenied:Re.value,problems:e,lagOf:Wt,catchUpSeconds:En})}
function jr(){let e=U.value.filter(t=>t.id!==P.value&&t.reachable&&t.api_addr);return e.length===0?null:r(S,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(S,{children:[n>0&&", ",r("a",{href:ke(t,location.hash),children:t.id})]})),"."]})}function Vr({health:e}){return e.otherProblems?.map(({level:t,title:n,
text:o})=>r("p",{children:[r("b",{class:t,children:n})," ",r(_t,{text:o})]}))}function sc(){if(!A.value)return null;let{disk:e}=A.value.store;return r("p",{"ari\
a-live":"off",children:[oi(A.value,Qe.value?"replica":"voter"),e&&` \xB7 ${Z(e.free)} of disk space free on ${P.value}`]})}function ic(){let e=zn(),t=A.value?.store.
open&&!D.value,n=`quorlited -node-id n2 -join ${A.value?.store.addr} data2`,o=U.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${A.value?
"":"delayed"}`,children:[r("div",{role:"status",children:[r("h1",{children:e.title}),r("p",{children:[r(_t,{text:e.text}),e.showOtherConsoles&&r(jr,{})]}),e.faultTolerance&&
r("p",{children:e.faultTolerance}),r(Vr,{health:e}),t&&r(sc,{}),t&&A.value?.store.jobs?.map(i=>r("p",{children:Qs(i)})),o&&r("p",{class:"command",children:[r("c\
ode",{children:n}),r("button",{onClick:()=>W(n),children:"Copy"})]})]}),t&&X.value&&k("snapshot")&&r("div",{class:"actions",children:r("button",{class:"plain",onClick:Vn,
children:"Check consistency\u2026"})})]})}var Kr=e=>e<10?e.toFixed(1):C(e);function si(e){let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(
e/n<100?t==="GB"?2:1:0)}}function ac(){let e=lt.value,t=c=>e.map(c),n=(...c)=>Math.max(0,...e.flatMap(p=>c.map(u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(
c=>Object.keys(c.lag)))].sort(),i=si(n(c=>c.database,c=>c.log)),s=si(n(c=>c.memory)),a=U.value.find(c=>c.leader),l=ze.value?null:a?r(S,{children:["Measured on ",
r("a",{href:ke(a),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"charts",children:[r(De,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.
writes)}],minScale:10}),r(De,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),r(De,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(
c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Kr,minScale:5,placeholder:l}),r(De,{title:"Transactions",unit:"/s",lines:[{name:"commits",points:t(c=>c.commits)},
{name:"conflicts",points:t(c=>c.conflicts)}],format:Kr,minScale:10}),r(De,{title:"Write lock utilization",unit:"%",lines:[{points:t(c=>c.lockHeld)}],fixedScale:100,
placeholder:l}),r(De,{title:"Waiting for the lock",unit:"writers",lines:[{points:t(c=>c.lockWaiters)}],format:Kr,placeholder:l}),r(De,{title:"Replication lag",unit:"\
entries",lines:(o.length?o:[""]).map(c=>({name:c||P.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),r(De,{title:"Disk",unit:i.unit,lines:[{name:"log",points:t(
c=>c.log)},{name:"database",points:t(c=>c.database)}],format:i.format,minScale:1e6}),r(De,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.memory)}],format:s.format,
minScale:1e6})]})}function lc(){let[e,t]=[_r.value,ct.value],n=ze.value&&e&&t&&e!==t?Ho(e,t):[],o=n.reduce((s,a)=>s+a.ms,0);if(o===0)return null;let i=s=>s<10?s.
toFixed(2):C(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",i(o)," ms"]}),r("ol",{children:n.map((s,a)=>r("li",{class:`\
s${a} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${i(s.ms)} ms ${s.name}`,children:[r("b",{children:i(s.ms)})," ",s.name]}))})]})}var ii=[["H\
TTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.
store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.
build,...e.node})]];function cc({tree:e}){let t=[],n=(o,i)=>{if(i!==null&&typeof i=="object"&&!Array.isArray(i))for(let[s,a]of Object.entries(i))n(o?`${o}.${s}`:
s,a);else t.push([o,typeof i=="string"?i:JSON.stringify(i)])};return n("",e),r("dl",{children:t.map(([o,i])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:i||
"\u2013"})]}))})}function uc(){let[e,t]=_(""),n=A.value;if(!n)return null;let o=JSON.stringify(n,null,2),i=ii.find(([s])=>s===e);return r("section",{class:"more",
children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",P.value]}),[...ii.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),i&&r(cc,{tree:i[1](n)}),e==="Status as JSON"&&r(S,{children:[r("button",{class:"plain",onClick:()=>W(
o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function ai(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${V(n)} left`}`}
function dc(){let{verification:e,hashing:t}=A.value?.store.divergence??{},n=t?` \xB7 ${ai("hashing",t)}`:"";return e?.running?` \xB7 ${ai("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${V(e.age_seconds)} ago${n}`:n}function li(){let e=A.
value,t=e?.store.raft;return r("section",{class:`page cluster ${D.value?"stale":""}`,children:[r(ic,{}),e?.store.open&&r(S,{children:[r(ni,{}),r("div",{class:"p\
art",children:[r("h2",{children:P.value}),r("span",{class:"soft",children:["up ",V(jn(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft"," ",e.store.
addr," \xB7 term ",t?.term,dc()]})]}),r(ac,{}),r(lc,{}),r(uc,{})]})]})}var yt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function tt(e,t,n){let o={};try{for await(let i of xn(await ne(
e,t))){if(o=JSON.parse(i),!o.progress)continue;let{stage:s,bytes:a,total_bytes:l,index:c}=o.progress,p=l?` of ${Z(l)}`:"";n(`Progress: ${s}${a?`, ${Z(a)}${p}`:c?
`, entry ${C(c)}`:""}\u2026`)}}catch(i){if(![$e,TypeError,SyntaxError].some(s=>i instanceof s))throw i}if(o.result)return o.result;throw new yt(o.error??"The co\
nnection to the node was lost.",!o.error||o.code==="outcome_unknown")}var Qn="/quorlite/backups",rn=e=>ie(Date.parse(e));function pc({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${rn(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function mc({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let i=t.
length>0?`, except for ${N(t.length,"gap")}`:"";return`Restorable from ${rn(n.from)} to ${rn(o.until)}${i}.`}function fc({history:e}){let{id:t,state:n,is_own:o,
is_foreign:i,bytes:s,last_write:a}=e,l=[o&&"this cluster",i&&"files without a manifest",n==="retired"&&"retired",a&&`last write at ${rn(a)}`,Z(s)];return r(S,{children:[
"History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function hc({listing:e,showsNames:t,isBusy:n,verify:o}){let i=e.histories.length>
1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r("tr",
{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),i&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"Size"}),
r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:rn(s.time),children:s.label})}),t&&r("td",{
class:"long",children:r("code",{children:s.name})}),i&&r("td",{class:"long",children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("\
span",{class:"warning",children:", missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:Z(s.bytes)}),r("td",
{class:"num",children:r("button",{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function ci({listing:e,
setListing:t}){let[n,o]=_(!1),[i,s]=_(""),[a,l]=_(null),c=q(null),p=h=>l({status:"running",text:h}),u=async()=>{try{t(await re(Qn)),s("")}catch(h){s(h.message)}};
M(()=>(k("backup")&&u(),()=>c.current?.abort()),[]);let f=async()=>{p("Taking a backup\u2026");try{let{index:h}=await tt(Qn,{method:"POST"},p);k("backup")&&await u(),
l({status:"succeeded",text:h===null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(h){
l({status:"failed",text:h.message})}},m=()=>{z.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like\
 a scheduled backup, it can expire earlier backups."],request:{method:"POST",path:Qn},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{f()}}},
d=async h=>{c.current=new AbortController;let{signal:v}=c.current;p(`Verifying ${h?.label??"the newest state"}\u2026`);try{let b=await tt(`${Qn}/verify${h?`?${new URLSearchParams(
{name:h.name})}`:""}`,{method:"POST",signal:v},p);l({status:b.is_valid?"succeeded":"failed",text:pc(b)})}catch(b){l({status:"failed",text:b.message})}},g=a?.status===
"running";return r("section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),k("backup")&&r(S,{children:[
r("label",{children:[r("input",{type:"checkbox",checked:n,onChange:h=>o(h.currentTarget.checked)})," ","Show names"]}),r("button",{class:"plain",onClick:u,children:"\
Refresh"}),r("button",{class:"plain",disabled:g,onClick:()=>d(),children:"Verify latest"})]}),k("snapshot")&&r("button",{class:"plain",disabled:g,onClick:m,children:"\
Back up now\u2026"})]}),e&&e.backups.length>0&&r(hc,{listing:e,showsNames:n,isBusy:g,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?N(e.backups.
length,"backup"):"There is no backup"," at"," ",e.destination,".",e.backups.some(h=>h.kind==="extra")&&" The leader takes an extra backup when a restore would n\
eed one, e.g. as the start of the log archive."]}),e?.histories.map(h=>r("p",{children:[e.histories.length>1&&r(fc,{history:h}),mc(h)]},h.id)),e?.default&&e.histories.
length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.length>0&&!Cn("back\
up_conflict")&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!k("snapshot")&&r("p",{class:"soft",children:"Taking a bac\
kup requires the snapshot permission."}),!k("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),r("div",{role:"\
status",children:a&&a.status!=="failed"&&r("p",{class:g?"soft":"",children:a.text})}),[...new Set([i,a?.status==="failed"&&a.text])].filter(Boolean).map(h=>r("p",
{class:"error",role:"alert",children:h}))]})}function ui(e,t){let n=i=>Math.abs(Date.parse(i)-t),o=null;for(let{from:i,until:s}of e){if(Date.parse(i)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let a of[
i,s])(o===null||n(a)<=n(o))&&(o=a)}return o}function di({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:m})=>m)??e.histories.find(({id:m})=>m===e.default?.history),i=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!i||!s)return null;let a=Date.parse(i.from),l=Date.parse(s.until),c=Math.max(1,l-a),p=m=>Math.min(1,Math.max(0,(m-a)/c))*100,u=e.backups.filter(
m=>m.history===o.id&&!m.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:m=>{let d=m.currentTarget.getBoundingClientRect(),
g=Math.round(a+(m.clientX-d.left)/d.width*c),h=ui(o.ranges,g);h&&n(h)},children:[o.gaps.map(m=>{let d=Date.parse(m.from),g=Date.parse(m.until),h=`Not restorable\
 between ${ie(d)} and ${ie(g)}`;return r("span",{class:"gap",title:h,style:{left:`${p(d)}%`,right:`${100-p(g)}%`}})}),u.map(m=>r("i",{title:`Backup ${m.label}`,
style:{left:`${p(Date.parse(m.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:ie(a)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:ie(l)})]})]})}var gc="The undo either took effect completely or not at all. You can safely repeat it.";function bc({index:e,required_flag:t}){return e!==null?"The undo made t\
hese changes:":t?"Apart from the conflicts, the undo would make these changes:":"The undo would make these changes:"}function vc({rows_inserted:e,rows_updated:t,
rows_deleted:n}){return e+t+n===0?"changed no rows, ignored":`inserted ${N(e,"row")}, updated ${C(t)}, deleted ${C(n)}`}function _c({positions:e,report:t}){return r(
S,{children:[t.entries.map(n=>r("p",{children:[r("span",{class:"soft",children:["Entry ",n.index,n.time&&` at ${ie(Date.parse(n.time))}`,n.user&&` by ${n.user}`,
" (",vc(n),")"]}),r("code",{children:n.sql})]})),r("p",{class:"soft",children:bc(t)}),t.tables.map(n=>r(S,{children:[r("p",{children:[r("b",{children:n.name}),"\
insert ",N(n.rows_inserted,"row"),", update ",C(n.rows_updated),", delete"," ",C(n.rows_deleted)]}),n.samples.map(o=>r("p",{class:"soft",children:r("code",{children:o})}))]})),
t.conflicts.map(({table:n,kind:o,rows:i,examples:s})=>r("p",{class:"warn",children:["Conflict in ",n," (",o.replaceAll("_"," "),"): ",N(i,"row"),", e.g. ",s.join(
", ")]})),t.unmatched_statements?.map(n=>r("p",{class:"warn",children:["No rows matched in ",r("code",{children:n})]})),t.warnings.map(n=>r("p",{class:"warn",children:[
"Warning: ",n]})),t.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),t.required_flag&&r("p",{children:["To resolve the conflicts, run ",r("code",{children:`\
quorlite undo ${e.join(" ")} ${t.required_flag}`})]})]})}function pi({positions:e}){let t=e.length===1?`Undo entry ${e[0]}`:`Undo ${e.length} entries`,n=e.length===
1?"this write":"these writes",[o,i]=_({status:"running",progress:"Replaying the log\u2026"}),s=`/quorlite/undo?${new URLSearchParams({entry:e.join(",")})}`,a=o.
status==="done"&&o.report.unmatched_statements!==void 0,l=a?`${s}&confirm`:s,c=async(f,m)=>{let d=g=>m?.aborted||i(g);try{d({status:"done",report:await tt(f==="\
POST"?l:s,{method:f,signal:m},g=>d({status:"running",progress:g}))})}catch(g){let h=f==="POST"&&(!(g instanceof yt)||g.isOutcomeUnknown);d({status:"failed",error:`${g.
message}
${h?gc:"No changes were made."}`})}};M(()=>{let f=new AbortController;return c("GET",f.signal),()=>f.abort()},[s]);let p=()=>{z.value={title:`${t}?`,lines:[`Thi\
s reverts the rows that ${n} changed, and keeps all other writes.`,"The undo is atomic, and is refused if a later write conflicts with it.",...a?["It can bring \
back what the listed statements were meant to delete or change."]:[]],request:{method:"POST",path:l},confirmLabel:"Undo",kind:"danger",permission:"load",run:()=>c(
"POST")}},u=o.status==="done"&&o.report.index===null&&!o.report.required_flag;return r("section",{class:"restore-point","aria-label":"Undo",children:[r("h3",{children:t}),
r("div",{role:"status",children:[o.status==="running"&&r("p",{class:"soft",children:o.progress}),o.status==="done"&&r(_c,{positions:e,report:o.report})]}),u&&!k(
"load")&&r("p",{class:"soft",children:"An undo requires the load permission."}),u&&k("load")&&r("p",{children:r("button",{class:"plain",onClick:p,children:["Und\
o ",n,"\u2026"]})}),o.status==="failed"&&r("p",{class:"error",role:"alert",children:o.error})]})}var yc="The restore either took effect completely or not at all. Check the data before you repeat it.",mi=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),fi=e=>({at:e,description:`at ${ie(Date.parse(e))}`,time:Date.parse(e)}),hi=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,wc=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function gi(e,t,n,o){
try{return await tt(t,{method:e,signal:o},n)}catch(i){throw i instanceof yt?new Error(`${i.message}
${e==="POST"&&i.isOutcomeUnknown?yc:"No changes were made."}`):i}}function Sc({plan:e,addTable:t}){return r(S,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${N(n.rows_inserted,"row")}`,`update ${C(n.rows_updated)}`,`delete ${C(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:i})=>r("p",{class:"warn",children:["The restore leaves ",N(i,"row")," in ",n," without a parent row in ",o,". To keep later rows, re\
store a copy with ",r("code",{children:"quorlite restore tables --suffix _old"})," instead."]})),e.warnings.map(n=>r("p",{class:"warn",children:["Warning: ",n]})),
e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",n.name," may need a restore too: ",N(n.rows_inserted,
"row")," missing,"," ",C(n.rows_updated)," changed.",n.schema_changes.length>0&&` Restoring it would ${n.schema_changes.join(", ")}.`,r("button",{class:"plain",
onClick:()=>t(n.name),children:["Add ",n.name]})]}))]})}function xc({restorePoint:e}){let[t,n]=_(""),[o,i]=_({}),s=q(null),a=q(!1),l=hi(e.at,t);ce(()=>(i({}),a.
current&&p(),a.current=!1,()=>s.current?.abort()),[l]);let c=h=>{a.current=!0,n(`${t}, ${h}`)},p=async()=>{s.current=new AbortController;let{signal:h}=s.current,
v=b=>h.aborted||i(b);v({progress:"Reconstructing the database\u2026"});try{v({plan:await gi("GET",l,b=>v({progress:b}),h)})}catch(b){v({error:b.message})}},u=h=>{
let v=h.tables.map(w=>w.name).join(", "),b=hi(h.restore_point.at,t);z.value={title:`Restore ${v}?`,lines:[`This restores the state ${e.description}. All later c\
hanges to ${v} are lost.`,"The restore is atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:b},confirmLabel:"\
Restore",kind:"danger",permission:"load",run:async()=>{try{i({plan:await gi("POST",b,w=>i({plan:h,progress:w})),isRestored:!0})}catch(w){throw i({plan:h}),w}ee(
`Restored ${v} to the state ${e.description}.`),await ue()}}},{progress:f,error:m,plan:d,isRestored:g}=o;return r("section",{class:"restore-point","aria-label":"\
Restore point",children:[r("h3",{children:["The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:fe(`/db/backup?at=${encodeURIComponent(e.
at)}`),download:"before.sqlite3",children:"Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"pa\
st-tables",placeholder:"customers, orders",size:40,value:t,onInput:h=>n(h.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(
h=>h.type==="table").map(h=>r("option",{value:h.name}))}),r("button",{class:"plain",disabled:!t.trim()||!!f,onClick:p,children:"Preview"}),k("load")&&r("button",
{class:"plain",disabled:!d||g||!!f,onClick:()=>d&&u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[f&&r("p",{class:"soft",children:f}),!f&&!d&&
!m&&r("p",{class:"soft",children:t.trim()?"Click Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables\
, enter their names and click Preview."}),d&&!k("load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",
children:g?"The restore made these changes:":"The restore would make these changes:"}),d&&r(Sc,{plan:d,addTable:c})]}),m&&r("p",{class:"error",role:"alert",children:m})]})}
function bi({listing:e}){let[t,n]=_({status:"idle"}),[o,i]=_(""),[s,a]=_(""),[l,c]=_(null),p=l?.kind==="restore"?l.point:null,u=l?.kind==="undo"?l.positions:[],
f=y=>c(y.length>0?{kind:"undo",positions:y}:null),m=y=>f(u.includes(y)?u.filter(R=>R!==y):[...u,y]),d=y=>c({kind:"restore",point:y}),g=q(null);M(()=>()=>g.current?.
abort(),[]);let h=async()=>{g.current?.abort(),g.current=new AbortController;let{signal:y}=g.current,R=te=>y.aborted||n(te),O=new URLSearchParams({contains:o});
s&&O.set("at",new Date(s).toISOString()),R({status:"running",progress:"Searching\u2026"});try{let te=await tt(`/quorlite/archive?${O}&progress`,{signal:y},E=>R(
{status:"running",progress:E}));R({status:"done",result:te})}catch(te){R({status:"failed",error:te.message})}},v=y=>{d(fi(y)),a(wc(Date.parse(y)))},b=t.status===
"done"?t.result:null,w=b?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time recovery"}),e&&r(di,{listing:e,selectedMs:p?.
time,selectTime:v}),r("form",{onSubmit:y=>{y.preventDefault(),h()},children:[r("label",{children:["Statements containing"," ",r("input",{placeholder:"DELETE FRO\
M customers",value:o,onInput:y=>i(y.currentTarget.value)})]}),r("label",{children:["in the hour before"," ",r("input",{type:"datetime-local",step:"1",value:s,onInput:y=>a(
y.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!s,onClick:()=>d(fi(new Date(s).toISOString())),
children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"error",role:"alert",children:t.error}),r("div",{role:"status",children:[t.status==="idle"&&r("p",
{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),t.status==="running"&&r("p",{class:"soft",children:t.
progress}),b&&w.length===0&&r("p",{class:"soft",children:"No matching statements in that hour."})]}),b?.gaps.map(({message:y})=>r("p",{class:"warn",children:["W\
arning: ",y]})),w.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[w.toReversed().map(y=>r("li",{children:[r("spa\
n",{class:"num",children:[u.length>0&&r("input",{type:"checkbox","aria-label":`Include entry ${y.position} in the undo`,checked:u.includes(y.position),onChange:()=>m(
y.position)})," ",ie(Date.parse(y.time))]}),r("code",{children:[y.user&&r("span",{class:"soft",children:["(by ",y.user,") "]}),y.has_error&&r("b",{class:"failed",
children:"Returned an error"})," ",y.text]}),r("button",{"aria-pressed":u.includes(y.position),onClick:()=>f(u.includes(y.position)?[]:[y.position]),children:"U\
ndo\u2026"}),r("button",{"aria-pressed":p?.at===mi(y).at,onClick:()=>d(mi(y)),children:"Before this\u2026"})]})),b?.has_more&&r("li",{class:"soft",children:"The\
re are older entries. Narrow the search or choose an earlier time."})]}),u.length>0&&r(pi,{positions:u},u.join()),p&&r(xc,{restorePoint:p})]})}async function vi(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,o=new TextDecoder().
decode(n?await kc(e):t);if(o.startsWith("PGDMP")||o.startsWith("toc.dat\0")||n&&o.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(o==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function kc(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Gr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function _i(e,t,n,o,i){return new Promise((s,a)=>{let l=new XMLHttpRequest;
l.open("POST",fe(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader("x-quorlite-console","1");for(let[
c,p]of Object.entries(hr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.upload.onload=()=>o({sent:e.size,total:e.
size,isSent:!0}),l.onerror=()=>a(new Error("The connection to the node was lost. Check whether the data was restored before you retry.")),l.onabort=()=>a(new Error(
"Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(!gr(l.status,l.getResponseHeader("content-type")))return a(new Error(
c||`The node returned HTTP ${l.status}.`));let p=Tc(c);return p?a(new Error(p)):s()},i.addEventListener("abort",()=>l.abort()),l.send(e)})}function Tc(e){if(!e)
return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var zr=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function Cc(e){if(!e&&Qe.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=A.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${dt(Date.parse(t))}.`:""}`};let n=Jo(e.upload_destination??""),
o=e.upload_interval??"",i=`The leader uploads a backup to ${n} every ${V(jn(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is \
behind${s.recoverable_until?`: it ends at ${dt(Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${i}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.
now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${V(u)} ago. The\
 leader archives every write to ${n}.`}}let a=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${a>0?`; the l\
ast successful backup was at ${dt(a)}`:""}.`,text:`${e.last_error}. ${i}`};if(!(a>0))return{level:"warn",title:"No backup has been reported yet.",text:i};let l=(Date.
now()-a)/1e3,c=(A.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${N(c,"log entry has","log entries have")} been written since the last bac\
kup.`:"Nothing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${V(l)} ago.`,text:`${i} ${p}`}}function Rt({group:e,label:t,
description:n,onChange:o,...i}){return r("label",{class:"choice",children:[r("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...i,onChange:s=>o(s.currentTarget.
checked)}),r("b",{children:t}),r("span",{children:n})]})}function Ec({tables:e,setTables:t}){return r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(H.value?.tables??[]).filter(n=>n.type==="table").map(({name:n})=>r("label",{children:[r("input",{type:"checkbox",checked:e.includes(n),onChange:o=>t(
o.currentTarget.checked?[...e,n]:e.filter(i=>i!==n))})," ",n]}))]})}function $c(){let[e,t]=_("sqlite3"),[n,o]=_({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[i,s]=_(
[]),a=d=>({checked:n[d],onChange:g=>o({...n,[d]:g})}),l=(ct.value?.get("quorlite_database_bytes")??0)+(ct.value?.get("quorlite_wal_bytes")??0),c=[n.vacuum?"vacu\
um":n.deleteMode&&"fmt=delete"],p=["fmt=sql",i.length>0&&`tables=${i.map(encodeURIComponent).join()}`],u=[...e==="sql"?p:c,n.gzip&&"compress",n.local&&"noleader"].
filter(Boolean),f=`backup.${e}${n.gzip?".gz":""}`,m=`/db/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),r(Rt,
{group:"format",label:"SQLite file",description:l?`${Z(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sqlite3")}),r(Rt,{group:"format",label:"SQL text",description:i.
length>0?`only ${N(i.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),r("details",{children:[r("summary",{children:"More options"}),e===
"sql"?r(Ec,{tables:i,setTables:s}):r(S,{children:[r(Rt,{label:"Vacuum",description:"smaller; needs disk space for a second copy on the node",...a("vacuum")}),r(
Rt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...a("deleteMode"),checked:n.deleteMode||n.vacuum,disabled:n.vacuum})]}),
r(Rt,{label:"gzip",description:"decompress the file before you restore it",...a("gzip")}),r(Rt,{label:"From this node",description:"bypasses the leader; may be \
missing the latest writes",...a("local")})]}),r("p",{children:r("a",{class:"button",href:fe(m),download:f,children:"Download"})})]})}function Rc({upload:e,cancel:t}){
let{file:n,kind:o,startedAt:i,progress:s}=e,a=(Date.now()-i)/1e3,l=s.sent>0?a*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",children:[r(
"p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload progress"}),r(
"p",{class:"num soft",children:[s.isSent?`Uploaded ${Z(s.total)}. Validating\u2026`:`${Z(s.sent)} of ${Z(s.total)}, about ${V(l)} left`,!s.isSent&&r("button",{onClick:t,
children:"Cancel"})]})]})}function Lc(){let[e,t]=_(null),[n,o]=_(""),[i,s]=_(!1),a=q(null),l=q(null),c=U.value.length,p=async(m,d)=>{let g=Date.now();l.current=
new AbortController;let h=v=>t({file:m,kind:d,startedAt:g,progress:v});h({sent:0,total:m.size,isSent:!1});try{await _i(m,d,Gr(d,c),h,l.current.signal),ee(d==="S\
QL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(v){o(v.message)}t(null)},u=async m=>{if(o(""),!!m)try{let d=await vi(
m),g=c===1?"this node":c?`all ${c} nodes`:"all nodes";z.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[d==="SQL text"?
`The script runs atomically on ${g}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${g}.`,...d==="SQLite file"?["If t\
here is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(S,{children:[r("a",{href:fe("/db/backu\
p"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Gr(d,c),body:`@${m.name}`},confirmLabel:d===
"SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[r("h2",{children:"\
Restore from a file"}),e?r(Rc,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${i?"over":""}`,onDragOver:m=>{m.preventDefault(),s(!0)},onDragLeave:()=>s(
!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a SQLite file or SQL text \
here."}),r("button",{class:"plain",onClick:()=>a.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:a,type:"file",hidden:!0,"aria-label":"File \
to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"soft",children:[
"Nothing changes until the file is fully uploaded and validated. It then replaces the database on"," ",c===1?"this node":c?`all ${C(c)} nodes`:"all nodes","."]})]})}
function yi(){let[e,t]=_(null);M(()=>{ue()},[]);let n=Hr(Ge.value.filter(zr))??Cc(A.value?.auto_backups),o=A.value!==null&&!A.value.auto_backups,i=U.value.find(
a=>a.voter&&a.reachable),s=`quorlite backup download backup.sqlite3 --host ${fe("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[r("div",{class:`\
headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:A.value?n.title:"Backup"}),r("p",{children:A.value&&r(_t,{text:n.text})}),r(Vr,{
health:n}),o&&Qe.value&&i&&r("p",{children:r("a",{href:ke(i,"#backup"),children:["Open this page on ",i.id]})}),o&&!Qe.value&&r("p",{class:"command",children:[r(
"code",{children:s}),r("button",{onClick:()=>W(s),children:"Copy"})]})]})}),!D.value&&A.value?.auto_backups&&r(ci,{listing:e,setListing:t}),!D.value&&A.value?.auto_backups&&
k("backup")&&r(bi,{listing:e}),!D.value&&r("div",{class:"pair",children:[k("backup")?r($c,{}):r("p",{class:"soft",children:"Downloading backups requires the bac\
kup permission."}),k("load")?r(Lc,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var on=200,Te=x({}),Pc=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function Lt(e){if(e.type!=="table")return[];let t=wr(
e),n=t.map(s=>e.columns.find(a=>a.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(oe):[Pc(e)]}function sn(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Pe(e):e instanceof he&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function wi(e,t,n,o){let i=Lt(
e),s=e.columns.map(b=>oe(b.name)),a=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=b=>b.length===1?b[0]:`(${b.join(", ")})`;n&&i.length&&c.push(`${p(i)} ${a?">":"<"} ${p(n.key.map(b=>sn(b,l)))}`);let u=i.length?` ORDER BY ${i.map(b=>`${b}\
 ${a?"ASC":"DESC"}`).join(", ")}`:"",f=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...i,...s].join(", ")||"*"} FROM ${oe(e.name)}${f}${u} LIMIT ${on+1}`,
[d]=await gt([{sql:m,values:l}],`&level=${o}`),g=(d?.rows??[]).map(b=>({key:b.slice(0,i.length),cells:b.slice(i.length)})),h=g.length>on,v=g.slice(0,on);return a&&
v.reverse(),{rows:v,hasNewer:a?h:n!==null,hasOlder:i.length>0&&(a||h)}}async function Pt(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",i=`&level=none${n&&`&db_timeout=${n}`}`,a=(await gt([{sql:`SELECT count(*) FROM ${oe(e.name)}${o}`}],i).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Ne(a)?
Number(a):null}var Ce=x(new Map),Qr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${Se(n)}`)]),Nt=(e,t)=>Ce.value.get(Qr(e,t)),Yn=e=>[...Ce.value.values()].filter(
t=>t.table.name===e.name);function Si(e){let t=new Map(Ce.value),n=Qr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),Ce.value=t}function Jr(e,t,n,o){
let i=Nt(e,t),s=new Map(i?.changes);Pe(o)===Pe(t.cells[n]??null)?s.delete(n):s.set(n,o),Si({table:e,row:t,changes:s,isDeleted:!1})}function xi(e,t){Si({table:e,
row:t,changes:new Map,isDeleted:!Nt(e,t)?.isDeleted})}function Yr(e){let t=new Map(Ce.value);for(let n of e)t.delete(Qr(n.table,n.row));Ce.value=t}function Xr(e,t,n){
let o=Nt(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function ki({table:e,row:t,changes:n,isDeleted:o},i=sn){let s=[],a=h=>oe(e.columns[h]?.name??
""),l=[...n].map(([h,v])=>`${a(h)} = ${i(v,s)}`),c=Lt(e),p=c.map((h,v)=>`${h} = ${i(t.key[v]??null,s)}`),m=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,v)=>v):[...n.keys()]).filter(h=>!c.includes(a(h))).map(h=>`${a(h)} IS ${i(t.cells[h]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${oe(e.name)} WHERE ${d}`:`UPDATE ${oe(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Zr=e=>ki(e,Pe).sql,Jn={text:"",key:""};async function Ti(e){
let t=e.map(a=>ki(a)),n=e.map(Zr).join(";");Jn.text!==n&&(Jn={text:n,key:Ye()});let o=await He("/db/execute",t,()=>!0,{headers:{"idempotency-key":Jn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let i=o.error??
o.results.find(a=>a.error)?.error;if(Jn={text:"",key:""},i)throw new Error(`${i}
No changes were saved.`);let s=e.filter((a,l)=>!o.results[l]?.rows_affected);return Yr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{Ce.value.size>0&&e.preventDefault()});var Zn=new Set([""]);function Ee(e,t=""){return Zn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var Ci=2,Nc=14,Xn=104,Mc=[8,175];function Ei({
slot:e,isAbove:t,related:n,isCentered:o}){let i=o?92:Mc[e]??0,s=i+Xn/2+.5,a=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o;return r("a",{href:Ee(
n.table),children:[r("path",{d:`M${s} ${l}V${c}H${a}V${p}`}),r("circle",{cx:t?s:a,cy:t?30.5:100.5,r:"3"}),r("rect",{x:i+.5,y:t?.5:141.5,width:Xn,height:"26",rx:"\
3"}),r("text",{x:i+Xn/2,y:t?18:159,"text-anchor":"middle",children:n.table}),r("text",{class:"on",x:u?s-4:s+4,y:t?46:134,"text-anchor":u?"end":"start",children:n.
on})]})}function Ac({table:e}){let t=e.foreignKeys.map(c=>({table:c.table,on:c.from.join(", ")})),n=c=>c.table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.
tables??[]).flatMap(c=>c===e?[]:c.foreignKeys.filter(n).map(p=>({table:c.name,on:p.from.join(", ")})));if(t.length+o.length===0)return r("p",{class:"soft first",
children:"None."});if([e.name,...[...t,...o].flatMap(c=>[c.table,c.on])].some(c=>c.length>Nc)||t.length>Ci||o.length>Ci)return r("ul",{class:"columns two",children:[
t.map(c=>r("li",{children:[r("b",{children:r(J,{name:c.on})}),r("span",{children:["\u2192"," ",r("a",{href:Ee(c.table),children:r(J,{name:c.table})})]})]})),o.map(
c=>r("li",{children:[r("b",{children:r("a",{href:Ee(c.table),children:r(J,{name:c.table})})}),r("span",{children:[c.on," \u2192 this table"]})]}))]});let[a,l]=[
t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r("svg",{class:"relations",viewBox:`0 ${a} 288 ${l}`,role:"group","aria-label":`Tables related to ${e.name}`,
children:[t.map((c,p)=>r(Ei,{slot:p,isAbove:!0,related:c,isCentered:t.length===1})),o.map((c,p)=>r(Ei,{slot:p,isAbove:!1,related:c,isCentered:o.length===1})),r(
"g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Xn,height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name})]})]})}function $i({
table:e}){let[t,n]=_(!1),o=s=>{let a=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.
length===1&&u.columns[0]===s&&!a?.key);return[...[a?.key&&"primary key",a?.notNull&&!a.key&&"not null",c&&"unique",a?.generated&&"generated",a?.default&&`defaul\
t ${a.default}`].filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},i=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","ar\
ia-label":`Structure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(Ac,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.
columns.map(s=>r("li",{children:[r("b",{children:r(J,{name:s.name})}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),i.length>
0&&r("h2",{children:"Indexes"}),r("ul",{class:"columns two",children:i.map(s=>r("li",{children:[r("b",{children:r(J,{name:s.name})}),r("span",{children:[s.columns.
join(", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{children:r(J,{name:s.name})}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(S,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>W(e.sql),children:"Copy"})]})]})}function Ri(e,t){let n=new Set,o=new Set,i=new Set([e.name]);for(let a of i)for(let l of t)for(let c of l.foreignKeys)c.table.toLowerCase()===a.toLowerCase()&&(c.
onDelete==="CASCADE"?(n.add(l.name),i.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&o.add(l.name));let s=[];return n.size>0&&s.push(`delet\
es all related rows in ${ye([...n])}`),o.size>0&&s.push(`resets the references in ${ye([...o])}`),s.length>0?`The delete cascades: it also ${s.join(", and ")}.`:
""}var Dc=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function Li({table:e,close:t}){let[n,o]=_({}),[i,s]=_(""),a=q(Ye()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],f=p.map(d=>{let g=n[d.name]??"";return sn(/char|clob|text/.test(d.type)?g:Tt(g),u)}),
m=p.length?`(${p.map(d=>oe(d.name)).join(", ")}) VALUES (${f.join(", ")})`:"DEFAULT VALUES";try{let d=await He("/db/execute",[{sql:`INSERT INTO ${oe(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":a.current}});d.code!=="outcome_unknown"&&(a.current=Ye());let g=d.error??d.results[0]?.error;if(g)throw new Error(
g);ee(`1 row inserted at log index ${C(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r(Me,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(
!1),children:[r("h2",{children:["Insert a row into ",r(J,{name:e.name})]}),r("form",{onSubmit:p=>{p.preventDefault(),c()},children:[r("div",{class:"fields",children:l.
map((p,u)=>r("label",{children:[r("code",{children:r(J,{name:p.name})}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",
placeholder:Dc(p),autocomplete:"off",spellcheck:!1,onInput:f=>{o({...n,[p.name]:f.currentTarget.value}),a.current=Ye()}})]}))}),i&&r("p",{class:"error",role:"al\
ert",children:i}),r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Oc={rows:[],hasNewer:!1,hasOlder:!1},qc=64*1024,Ic=(e,t,n,o)=>{let i=e.columns[t]?.type??"";return(/char|clob|text/.test(i)||i===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:Tt(n)};function Pi(e,t,n){let o=`DROP ${e.toUpperCase()} ${oe(t)}`,i=mt([ht(),{sql:o}]);z.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${N(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?An():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:i},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await He("/db/execute",[{sql:o}],()=>!0),a=s.error??s.results[0]?.error;if(a)throw new Error(a);ee(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await ue()}}}function Uc({grid:e,editing:t,onDone:n}){let o=q(null),i=e.cellBox(t.row,t.column);if(ce(()=>o.current?.select(),[]),
!i)return null;let s=a=>{a.stopPropagation(),a.key==="Escape"&&n(null),a.key==="Enter"&&!a.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${i.left}px`,top:`${i.top}px`,width:`${Math.max(120,i.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:a=>n(a.currentTarget.value===t.text?null:a.currentTarget.value)})}function Bc({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),i=Yn(e),s=gn(async()=>{
o({busy:!0,error:""});try{let f=await Ti(Yn(e));o({busy:!1,error:""}),f.savedCount&&ee(`${N(f.savedCount,"row")} changed at log index ${C(f.index)}.`),t(f.conflicts)}catch(f){
o({busy:!1,error:f.message})}},[e,t]);if(M(()=>{let f=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&Yn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",f),()=>removeEventListener("keydown",f)},[s]),i.length===0)return null;let a=i.reduce((f,m)=>f+m.changes.size,0),l=i.filter(f=>f.isDeleted).length,c=[
a>0&&`${N(a,"cell")} changed`,l>0&&`${N(l,"row")} deleted`].filter(Boolean).join(", "),p=l>0&&ft.value?Ri(e,H.value?.tables??[]):"",u=ut.value||D.value!==null;return r(
"section",{class:"pending","aria-label":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",
{onClick:()=>Yr(i),children:"Discard"}),r("button",{class:"write",disabled:n.busy||u,onClick:s,children:[n.busy?"Saving\u2026":`Save ${N(i.length,"row")}`," ",r(
"kbd",{children:"Ctrl \u21B5"})]})]}),p&&r("p",{class:"warning",role:"status",children:p}),r("pre",{tabIndex:0,children:os(i.map(f=>`${Zr(f)};`).join(`
`)).map((f,m)=>m%2===0?f:f.startsWith("'")?r("i",{children:f}):r("b",{children:f}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:u?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function Hc({table:e,onInserted:t,filter:n}){let[o,i]=_(!1),s=Te.value[e.name],a=k("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{W(e.sql)}},...a?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>Pi("index",u.name,null)})):
[],...a?[{name:`Drop ${l}\u2026`,red:!0,run:()=>Pi(l,e.name,s)}]:[]],p=()=>$t(`SELECT ${e.columns.map(u=>oe(u.name)).join(", ")}
FROM ${oe(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:r(J,{name:e.name})}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.
hash=Ee(u.currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?N(s,"row"):e.
type==="table"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),a&&e.type==="table"&&r(Mn,{}),a&&e.type==="table"&&r("button",{class:"plain",onClick:()=>i(!0),
children:"Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Fe,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Dn,
{})}),o&&r(Li,{table:e,close:u=>{i(!1),u&&t()}})]})}function Ni({table:e,filter:t}){let[n,o]=_(null),[i,s]=_(null),[a,l]=_(1),[c,p]=_(""),[u,f]=_(null),[m,d]=_(
null),[g,h]=_(0),v=q(null),b=k("execute")&&Lt(e).length>0,w=gn(async T=>{let $=ut.value?"none":"weak";try{o(await wi(e,t,T,$)),p("")}catch(K){p(K.message)}},[e,
t]);M(()=>{w(i)},[i,w]),M(()=>{t&&Pt(e,t,"1s").then(d)},[e,t]);let y=gn((T=[])=>{let $=T.map(K=>K.row.key.map(Se).join(", "));$.length&&ee(`Row ${$.join("; ")} \
was changed by another client and was not overwritten.`,"alert"),w(i),Pt(e,"","200ms").then(K=>Te.value={...Te.value,[e.name]:K})},[w,i,e]),R=T=>{let $=T==="old\
er"?n?.rows.at(-1):n?.rows[0];$&&(l(Math.max(1,T==="older"?a+(n?.rows.length??0):a-on)),s({key:$.key,direction:T}))},{rows:O}=n??Oc,te=t?m:Te.value[e.name],E=Lt(
e),B={columns:e.columns.map(T=>T.name),numbered:!1,label:`Rows of ${e.name}`,value:(T,$)=>{let K=O[T];return K?Xr(e,K,$):null},mark:(T,$)=>{let K=O[T]&&Nt(e,O[T]);
return K?$<0?`changed ${K.isDeleted?"removed":""}`:K.changes.has($)?"edited":"":""},link:(T,$)=>{let K=e.columns[$]?.name??"",an=e.foreignKeys.find(ro=>ro.from.
length===1&&ro.from[0]===K);return an&&Ee(an.table,`${an.to[0]??"rowid"} = ${Pe(O[T]?.cells[$]??null)}`)},selected:h,open:(T,$)=>{let K=O[T]?.cells[$];!(!b||e.columns[$]?.
generated||K instanceof Uint8Array&&K.length>qc)&&O[T]&&f({row:T,column:$,text:Se(Xr(e,O[T],$))})},clear:(T,$)=>b&&O[T]&&Jr(e,O[T],$,null)},We=T=>{let $=u&&O[u.
row];$&&T!==null&&Jr(e,$,u.column,Ic(e,u.column,T,$.cells[u.column]??null)),f(null),v.current?.element.focus()},ae=O[g],Oe=a+O.length-1;return r("div",{class:"t\
able",children:[r(Hc,{table:e,filter:t,onInserted:y}),r("form",{class:"where",onSubmit:T=>{T.preventDefault(),location.hash=Ee(e.name,new FormData(T.currentTarget).
get("filter"))},children:[r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??
e.columns[0]?.name??"column"} = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&!D.value&&r("p",{class:"error",role:"alert",children:c}),
n&&O.length===0&&!c?r("p",{class:"result-body empty",children:t?"No matching rows.":"No rows yet."}):n?r(qn,{source:n,rows:O.length,version:Ce.value,options:B,grid:T=>v.
current=T}):r("p",{class:"result-body empty soft delayed",children:c?"":"Loading\u2026"}),u&&v.current&&r(Uc,{grid:v.current,editing:u,onDone:We}),r("div",{class:"\
foot",children:[r("span",{role:"status",children:O.length>0&&`${C(a)}\u2013${C(Oe)}${typeof te=="number"?` of ${C(te)}`:""}${E.length?`, sorted by ${E.join(", ")}\
 descending`:""}`}),r("span",{class:"grow"}),b&&ae&&r("button",{onClick:()=>xi(e,ae),children:[Nt(e,ae)?.isDeleted?"Keep":"Delete"," row"," ",ae.key.map(Se).join(
", ").slice(0,40)]}),r("button",{disabled:!n?.hasNewer,onClick:()=>R("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>R("older"),
children:"Older \u203A"})]}),r(Bc,{table:e,onSaved:y})]})}var Fc="200ms";async function Wc({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||D.value)return;t.type==="table"&&(Te.value={...Te.value,[t.
name]:await Pt(t,"",Fc)})}}function Kc({table:e}){let t=Te.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:C(t)});let n=async()=>{
Te.value={...Te.value,[e.name]:await Pt(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function jc({tables:e,
selected:t}){let[n,o]=_(""),i=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...Ce.value.values()].map(c=>c.table.name)),a=c=>r("li",{children:[
r("a",{href:Ee(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:r(J,{name:c.name})}),r(Kc,{table:c})]}),l=i.filter(
c=>c.type==="view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-labe\
l":"Find a table",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>{c.key==="Enter"&&i[0]&&(location.hash=Ee(i[0].name))}}),r("ul",{children:i.filter(c=>c.
type!=="view").map(a)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(a)})]})}function Vc({table:e,filter:t}){let[n,o]=_(Zn.has(t));if(n)return r(
Ni,{table:e,filter:t});let i=()=>location.replace(Ee(e.name));return r("div",{class:"table",children:r(Me,{label:"Run the filter from this link?",onClose:i,children:[
r("h2",{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"pla\
in",onClick:i,autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{Zn.add(t),o(!0)},children:"Run filter"})]})]})})}var Gc=`CREA\
TE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Mi({rest:e}){M(()=>{ue().then(()=>H.value&&Wc(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:D.
value?"":Nn.value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet."," ",k("execute")&&r("button",{class:"\
link",onClick:()=>$t(Gc),children:"Create one"})]});let i=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(
jc,{tables:o.tables,selected:i}),i?r(Vc,{table:i,filter:n},`${i.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),i&&r($i,{table:i},i.
name)]})}var eo="theme",zc="(prefers-color-scheme: dark)",Ai=()=>matchMedia(zc).matches?"dark":"light";function Qc(){document.documentElement.dataset.theme=localStorage.
getItem(eo)??Ai()}function er(){let e=document.documentElement.dataset.theme==="dark"?"light":"dark";e===Ai()?localStorage.removeItem(eo):localStorage.setItem(eo,e),Qc()}var me=x(""),Mt=(e,t)=>({name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function Jc(){let e=H.value?.tables??[],t=U.value.filter(n=>n.id!==
P.value&&n.api_addr);return[Mt("Cluster","C"),Mt("Query","Q"),Mt("Data","D"),Mt("Statements","S"),Mt("Events","E"),Mt("Backup","B"),...e.map(({name:n,type:o})=>({
name:n,kind:o,go:()=>location.hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(ke(n))})),...k("snapshot")?[{name:"\
Check consistency\u2026",kind:"action",go:Vn},{name:"Compact log\u2026",kind:"action",go:Gn}]:[],{name:"Toggle theme",kind:"action",go:er},{name:"Keyboard short\
cuts",kind:"action",keys:"?",go:()=>me.value="shortcuts"}]}function Di(){return me.value==="palette"?r(Yc,{}):null}function Yc(){let[e,t]=_(""),[n,o]=_(0),i=Jc().
filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).slice(0,9),s=l=>{me.value="",l?.go()},a=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),
o((n+c+i.length)%Math.max(1,i.length))),l.key==="Enter"&&(l.preventDefault(),s(i[n]))};return r(Me,{label:"Go to",class:"finder",onClose:()=>me.value="",children:[
r("input",{class:"find-field",placeholder:"Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"\
found","aria-activedescendant":i[n]?`found-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:a}),r("ul",{class:"found",id:"\
found",role:"listbox","aria-label":"Matches",children:i.map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,
r("span",{children:l.kind}),l.keys&&r("kbd",{children:l.keys})]}))})]})}var Xc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],[
"Ctrl K","go to a page, table, node or action"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5",
"run all statements"],["\u2191 in an empty editor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full v\
alue"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close a dialog, or leave the table"]];function Oi(){return me.value!=="shortcuts"?null:r(Me,
{label:"Keyboard shortcuts",onClose:()=>me.value="",children:[r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),
r("dl",{class:"keys",children:Xc.map(([e,t])=>r("div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>{e.preventDefault(),
me.value=""},children:r("button",{class:"plain",autofocus:!0,children:"Close"})})]})}var Zc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},eu=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function qi(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
me.value=me.value==="palette"?"":"palette";return}if(eu(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=Zc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")me.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var to={cluster:li,query:Ws,data:Mi,statements:js,events:Xo,backup:yi},Ii=x(location.hash.slice(1));addEventListener("hashchange",()=>Ii.value=location.hash.slice(
1));function tu(){let[e="",...t]=Ii.value.split("/"),n=Re.value&&k("query")?"data":"cluster";return{name:e in to?e:n,rest:t.map(decodeURIComponent)}}function nu(){
let e=D.value?"unreachable":A.value&&!X.value?"no leader":"",t=e||(ze.value?"leader":Qe.value?"read replica":"follower"),n=()=>[...U.value.filter(o=>o.id!==P.value&&
o.api_addr).map(o=>({name:`Open ${o.id}'s console`,href:ke(o,location.hash)})),{name:`Version ${A.value?.build.version.replace(/^v/,"")}`,href:fe("/licenses")}];
return P.value?r(Fe,{label:`This console is served by ${P.value}, ${t}. Open another node's console`,class:`here ${e?"bad":ze.value?"is-leader":""}`,actions:n,children:[
r("b",{children:P.value})," ",r("i",{children:t})]}):null}function ru(){let{user:e}=Ve.value;return e?r("span",{class:"user",title:`Signed in as ${e}`,children:[
r("svg",{viewBox:"0 0 16 16",role:"img","aria-label":"Signed in as",children:[r("circle",{cx:"8",cy:"5",r:"2.8"}),r("path",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),
r("span",{children:e})]}):null}function ou({name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster",children:[r("svg",{viewBox:"0\
 0 18 18","aria-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r(Gs,{})]}),r("na\
v",{class:"pages","aria-label":"Pages",children:Object.keys(to).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),
r(nu,{}),r(ru,{}),r("button",{class:"find",onClick:()=>me.value="palette",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","ari\
a-label":"Toggle theme",onClick:er,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fil\
l",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function su({name:e}){let t=zn(Ge.value.filter(n=>e!=="backup"||!zr(n)));return e==="cluster"||t.level!=="critical"?
null:r("p",{class:"banner",role:"status",children:[r("b",{children:t.title})," ",r(_t,{text:t.text}),t.showOtherConsoles&&r(jr,{})]})}function iu(){let{name:e,rest:t}=tu(),
n=to[e];return r(S,{children:[r("a",{class:"skip",href:"#main",onClick:o=>{o.preventDefault(),document.querySelector("main")?.focus()},children:"Skip to content"}),
r(ou,{name:e}),r(su,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:kt.value?.role??"status",hidden:!kt.value,children:kt.
value?.text}),r(cs,{}),r(Di,{}),r(Oi,{}),r(ps,{})]})}Ue(()=>{let e=zn(),t=e.level?e.title.replace(/\.$/,""):X.value?`${X.value} is the leader`:"";document.title=
t?`${t} \xB7 Quorlite`:"Quorlite"});qi();Ur();zo();var no=document.createElement("div");no.id="app";document.body.append(no);bo(r(iu,{}),no);
