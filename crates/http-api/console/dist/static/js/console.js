var $,Vr,Gn,qe,Vn,on,Wr,nn,Gr,zn,Wn,ua,kt=Symbol.for("pv"),sn={},an=[],da=/^m(i|n|o|s|text|space)$/,zr=Array.isArray,Jn=an.slice,We=Object.assign;function Ve(e){
e&&e.parentNode&&e.remove()}function Jr(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Jn.call(arguments,2):n),St(e,i,o,a,null)}function St(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:kt,__v:a||++Vr,__i:-1,__u:0};return!a&&$.vnode&&$.
vnode(s),s}function w(e){return e.children}function it(e,t){this.props=e,this.context=t,this.__g=0}function Ge(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Ge(e.__,e.__i+1)}function Kr(e){(8&e.__g||(e.__g|=8,qe.push(e),on++))&&Vn==
$.debounceRendering||((Vn=$.debounceRendering)||queueMicrotask)(Qr)}function Qr(){try{for(var e,t,n,o,a,s,i,l=1;qe.length;)if($.__k&&$.__k(),qe.length>l&&qe.sort(
Wr),e=qe.shift(),l=qe.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=We({constructor:kt},t)).__v=t.__v+1,$.vnode&&$.vnode(n),Qn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||Ge(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,eo(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(on=qe.length)&&(Vn||queueMicrotask)(Qr)}}function Yr(e,t,n,o,a,s,i,l,c,p,u){var m,f,d,g,h,b,v,x=o.__k||an;for(zr(
t)||(t=[t]),c=pa(n,t,x,c,b=t.length),m=0;m<b;m++)(d=n.__k[m])!=null&&(f=~d.__i&&x[d.__i]||sn,d.__i=m,v=Qn(e,d,f,a,s,i,l,c,p,u),g=d.__e,(f.ref!=d.ref||8&f.__u)&&
(f.ref&&Yn(f.ref,null,d,f),d.ref&&u.push(d.ref,d.__c||g,d)),h=h||g,!(4&d.__u)||d.__v&&c&&c==f.__e&&typeof d.type=="function"?typeof d.type=="function"&&v!==void 0?
c=v:g&&(c=g.nextSibling):c=Xr(d,c,e,!f.__v),f.__&&(f.__=f.__e=null),d.__u&=-21);return n.__e=h,c}function pa(e,t,n,o,a){var s,i,l,c,p,u,m,f,d,g=n.length,h=g,b=0,
v=0,x=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=x[s]=St(null,i):zr(
i)?i=x[s]=St(w,{children:i}):i.constructor===kt&&i.__b?i=x[s]=St(i.type,i.props,i.key,i.ref,i.__v):x[s]=i,c=s+b,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=fa(i,n,c,h))&&
(h--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?b--:p==c+1?b++:p!=c&&(p>c?b--:b++,v=1)):(~p||(a>g?b--:a<g&&b++),typeof i.type!="function"&&(i.__u|=4))):x[s]=
null;if(v){for(u=[],m=[],s=0;s<a;s++)if((i=x[s])&&16&i.__u){for(b=0,f=u.length;b<f;)u[d=b+f>>1]<i.__i?b=d+1:f=d;u[b]=i.__i,m[s]=b+1}for(b=u.length;s--;)m[s]&&(m[s]==
b?b--:x[s].__u|=4)}if(h)for(s=0;s<g;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Ge(l)),Xn(l,l));return o}function Xr(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=Xr(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Ge(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function fa(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function jr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function tn(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||jr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||jr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=Wn[t]||(Wn[t]=ma(t)),(e.__a||(e.__a={}))[t]=zn,s=t!=(t=t.replace(Gr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function ma(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[nn]==null)t[nn]=zn++;else if(t[nn]<this.__a[e])return;return n($.event?$.event(t):t)}}}function Qn(e,t,n,o,a,s,i,l,c,p){var u,m,
f,d,g,h,b,v,x,q,P,B,T,K,re,Zt,oe,Ee,S=t.type;if(t.constructor!==kt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,m=s=[],u.nodeType==8?l=rn(u,s):s.push(
u),l=s[0]||l),(u=$.__b)&&u(t);e:if(typeof S=="function"){f=i.length;try{if(v=t.props,x=(u=S.prototype)&&u.render,q=(u=S.contextType)&&o[u.__c],P=u?q?q.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(x?t.__c=d=new S(v,P):(t.__c=d=new it(v,P),d.constructor=S,d.render=ga),q&&q.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),x&&(d.__s||(d.__s=d.state),S.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=We({},d.__s)),We(d.__s,S.getDerivedStateFromProps(v,d.
__s)))),g=d.props,h=d.state,d.__v=t,n.__c){if(v!==g&&x&&!S.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(v,P),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(v,d.__s,P)===!1){t.__v!=n.__v&&(d.props=v,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(k){k&&(k.__=t)}),an.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Ge(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
v,d.__s,P),x&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(g,h,b)})}else x&&!S.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
x&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=P,d.props=v,d.__P=e,d.__g&=-5,B=$.__r,T=x?1:25;do d.__g&=-9,B&&B(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--T);x&&(an.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=We({},o,d.getChildContext())),x&&n.__c&&d.getSnapshotBeforeUpdate&&
(b=d.getSnapshotBeforeUpdate(g,h)),K=u&&u.type===w&&u.key==null?u.props.children:u,v.__P&&(u=l,a=(e=v.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(k){k&&Xn(k,k)}),n.__k=null),l=n.__k&&Ge(n,0)),l=Yr(e,K,t,n,o,a,s,i,l,c,p),v.__P&&(t.__e=null,l=u),t.__u&=-161,m&&m.some(Ve),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(k){if(i.length=f,t.__v=null,c||s)if(k&&k.then){if(t.__u|=128|c,s){for(~(oe=s.indexOf(l||void 0))||(oe=s.length);(Ee=s[oe-1])&&Ee.nodeType==
8;)oe--;for(;oe<s.length;oe++)if(Ee=s[oe])if(s[oe]=null,re){if(Ee==Zt)break}else{if(Ee.nodeType!=8)break;Ee.data.startsWith("$s")&&(Zt=rn(re=Ee))}}if(!re){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;re=l}(u=rn(re=t.__c.__z||(t.__c.__z=re)))?(t.__e=re,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Ve);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(F){F&&(F.__=t)}),k&&k.then||Zr(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),$.__e(k,t,n)}}else l=t.__e=ha(n.__e,
t,n,o,a,s,i,c,p,e);return(u=$.diffed)&&u(t),l}function rn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Zr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Zr))}function eo(e,t,n){
for(var o=0;o<n.length;)Yn(n[o++],n[o++],n[o++]);$.__c&&$.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){$.__e(s,a.__v)}})}
function ha(e,t,n,o,a,s,i,l,c,p){var u,m,f,d,g,h,b,v,x=n.props||sn,q=t.props,P=t.type;if(P=="svg"?a="http://www.w3.org/2000/svg":P=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((g=s[u])&&(P?g.localName==P:g.nodeType==3)){e=g,s[u]=null;break}}if(!e){if(v=
p.ownerDocument||document,!P)return v.createTextNode(q);e=v.createElementNS(a,P,q.is?q:p),l&&($.__m&&$.__m(t,s),l=!1),s=null}if(P){if(p=P=="template"&&e.content||
e,s=P=="textarea"&&q.defaultValue!=null?null:s&&Jn.call(p.childNodes),!l&&s)for(x={},u=0;u<e.attributes.length;u++)x[(g=e.attributes[u]).name]=g.value;for(u in x)
g=x[u],u=="dangerouslySetInnerHTML"?f=g:u=="children"||u in q||u=="value"&&"defaultValue"in q||u=="checked"&&"defaultChecked"in q||tn(e,u,null,g,a);for(u in q)g=
q[u],u=="children"?d=g:u=="dangerouslySetInnerHTML"?m=g:u=="value"?h=g:u=="checked"?b=g:l&&typeof g!="function"||x[u]===g||tn(e,u,g,x[u],a);m?(l||f&&(m.__html==
f.__html||m.__html==e.innerHTML)||(e.innerHTML=m.__html),t.__k=[]):(f&&(e.textContent=""),(P=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&da.test(
P))&&(a="http://www.w3.org/1999/xhtml"),Yr(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&Ge(n,0),l,c),s&&s.some(Ve)),l&&P!="textarea"||(u="value",P=="progress"&&h==null?e.removeAttribute(
u):h==null||h===e[u]&&(P!="progress"||h)||tn(e,u,h,x[u],a),u="checked",b!=null&&b!=e[u]&&tn(e,u,b,x[u],a))}else x===q||l&&e.data==q||(e.data=q);return e}function Yn(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){$.__e(a,n)}}function Xn(e,t,n){
var o,a,s,i;if($.unmount&&$.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Yn(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
$.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&Xn(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=rn(o,s=[]))&&
(o==e.__e&&s.some(Ve),Ve(a),Ve(o)),Ve(e.__e)),e.__e=e.__c=e.__=null}function ga(e,t,n){return this.constructor(e,n)}function to(e,t){var n,o,a,s;$.__&&$.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=St(w,{children:[e]}),a=[],s=[],Qn(t,t.__k,o||sn,sn,t.namespaceURI,o?null:t.firstChild?Jn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),eo(a,t.__k,s),t.__k.props.children=null}$={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw on=0,e}},Vr=0,Gn=function(e){
return e!=null&&e.constructor===kt},it.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=We({},this.state)),typeof e=="function"&&(e=
e(We({},n),this.props)),e&&(We(n,e),this.__v&&(t&&this.__k.push(t),Kr(this)))},it.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Kr(
this))},it.prototype.render=w,qe=[],on=0,Wr=function(e,t){return e.__v.__b-t.__v.__b},nn=Symbol(),Gr=/(PointerCapture)$|Capture$/i,zn=0,Wn={},ua=0;var co,se,no,Zn=Object.is,Et=0,uo=[],ln=[],W=$,ro=W.__r,oo=W.diffed,so=W.__c,ao=W.unmount;function cn(e){var t=co++;W.__h&&W.__h(se,t,Et||e),Et=0;var n=se.__H||
(se.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return Et=1,ba(fo,e)}function ba(e,t,n){var o,a=cn(2);return a.t=e,a.__c||(a.__=[n?n(t):fo(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);Zn(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=se,se.__f||(se.__f=!0,se.shouldComponentUpdate=(o=se.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(f){f.__N&&(p=!0,Zn(f.__[0],f.__N[0])||(u=!0))}),o){var m=o.call(this,
s,i,l);return p?m||u:m}return!p||u}))),a.__}function N(e,t){var n=cn(3);!W.__s&&tr(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,se.__H.__h.push(n))}function ce(e,t){var n=cn(
4);!W.__s&&tr(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,se.__h.push(n))}function M(e){return Et=5,Ce(function(){return{current:e}},[])}function Ce(e,t){var n=cn(7);return tr(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function un(e,t){return Et=8,Ce(function(){return e},t)}function po(e){for(var t,n=[],o=function(){try{Tt(t)}catch(a){e?W.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=ln.shift();)o();ln=n}function va(){
var e;do for(po(1);e=uo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Tt),t.__h.some(er),t.__h=[]}catch(n){t.__h=[],W.__e(n,e.__v)}}while(ln.length)}W.__k=po,
W.__r=function(e){ro&&ro(e);var t=e.__c,n=t.__H;n&&(se==t?t.__h=[]:(n.__h.some(Tt),n.__h.some(er)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),se=t,co=0},W.diffed=function(e){oo&&oo(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&lo(uo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),se=null},
W.__c=function(e,t){t.some(function(n){try{n.__h.some(Tt),n.__h=n.__h.filter(function(o){return!o.__||er(o)})}catch(o){n.__h=[function(){throw o}]}}),so&&so(e,t)},
W.unmount=function(e){ao&&ao(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,lo(ln.push(a))}else Tt(a)}catch(s){t=s}}),o.__H=void 0,t&&W.__e(t,o.__v))};var io=typeof requestAnimationFrame=="function";function _a(e){
var t=function(){clearTimeout(n),io&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=io&&requestAnimationFrame(t)}function lo(e){e!=1&&no==W.requestAnimationFrame||
((no=W.requestAnimationFrame)||_a)(va)}function Tt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function er(e){e.__c=e.__()}function tr(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!Zn(n,e[o])})}function fo(e,t){return typeof t=="function"?t(e):t}var ya=Symbol.for("preact-signals");function mn(){if($e>1)$e--;else{var e,t=!1;for((function(){var a=pn;for(pn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();$t!==void 0;){var n=$t;for($t=void 0,dn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&ho(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(dn=0,$e--,t)throw e}}function rr(e){if($e>0)return e();nr=++wa,$e++;try{return e()}finally{mn()}}var Ct,O=void 0;function ze(e){
var t=O,n=Ct;O=void 0,Ct=void 0;try{return e()}finally{O=t,Ct=n}}var $t=void 0,$e=0,dn=0,wa=0,nr=0,pn=void 0,fn=0;function mo(e){if(O!==void 0){var t=e.n;if(t===
void 0||t.t!==O)return t={i:0,S:e,p:O.s,n:void 0,t:O,e:void 0,x:void 0,r:t},O.s!==void 0&&(O.s.n=t),O.s=t,e.n=t,32&O.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=O.s,t.n=void 0,O.s.n=t,O.s=t),t}}function j(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}j.prototype.brand=ya;j.prototype.h=function(){return!0};j.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:ze(function(){var o;(o=t.W)==null||o.call(t)}))};j.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&ze(function(){var a;(a=t.Z)==null||a.call(t)}))}};j.prototype.
subscribe=function(e){var t=this;return Re(function(){var n=t.value;ze(function(){return e(n)})},{name:"sub"})};j.prototype.valueOf=function(){return this.value};
j.prototype.toString=function(){return this.value+""};j.prototype.toJSON=function(){return this.value};j.prototype.peek=function(){var e=this;return ze(function(){
return e.value})};Object.defineProperty(j.prototype,"value",{get:function(){var e=mo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(dn>100)throw new Error("Cycle detected");(function(n){$e!==0&&dn===0&&n.l!==nr&&(n.l=nr,pn={S:n,v:n.v,i:n.i,o:pn})})(this),this.v=e,this.i++,fn++,$e++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{mn()}}}});function y(e,t){return new j(e,t)}function ho(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function go(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function bo(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function Je(e,t){j.call(this,void 0,t),this.x=e,this.s=void 0,this.g=fn-1,this.f=4}Je.prototype=new j;Je.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===fn))return!0;if(this.g=fn,this.f|=1,this.i>0&&!ho(this))return this.f&=-2,!0;var e=O;try{go(this),O=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return O=e,bo(this),this.f&=-2,!0};Je.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}j.prototype.S.call(this,e)};Je.prototype.U=function(e){if(this.t!==void 0&&(j.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Je.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Je.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=mo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function xe(e,t){return new Je(e,t)}function vo(e){var t=e.j;if(e.j=void 0,typeof t=="function"){$e++;var n=O;
O=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,or(e),o}finally{O=n,mn()}}}function or(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,vo(e)}function xa(e){
if(O!==this)throw new Error("Out-of-order effect");bo(this),O=e,this.f&=-2;try{8&this.f&&or(this)}finally{mn()}}function lt(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Ct&&Ct.push(this)}lt.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};lt.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,vo(this),go(this),$e++;var e=O;
return O=this,xa.bind(this,e)};lt.prototype.N=function(){2&this.f||(this.f|=2,this.u=$t,$t=this)};lt.prototype.d=function(){this.f|=8,1&this.f||or(this)};lt.prototype.
dispose=function(){this.d()};function Re(e,t){var n=new lt(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var _o,gn,hn,Sa=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var yo=[];Re(function(){_o=this.N})();function ct(e,t){$[e]=t.bind(null,$[e]||function(){})}function Rt(e){if(hn){var t=hn;hn=void 0,t()}hn=e&&e.S()}function wo(e){
var t=this,n=e.data,o=Ta(n);o.name="ReactiveDom",o.value=n;var a=Ce(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=xe(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=xe(function(){return!Array.isArray(p.value)&&!Gn(p.value)}),m=Re(function(){if(this.N=xo,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),f=t.__$u.d;return t.__$u.d=function(){m(),f.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}wo.displayName="ReactiveTextNode";Object.defineProperties(j.prototype,{constructor:{configurable:!0,value:Jr(w,null).constructor},type:{configurable:!0,
value:wo},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});ct("__b",function(e,t){if(Rt(),
gn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof j&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
ct("__r",function(e,t){if(e(t),t.type!==w){Rt();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return Re(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;Sa&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),gn=o,Rt(n)}});ct("__e",function(e,t,n,o){Rt(),gn=void 0,e(t,n,o)});ct("diffed",function(e,t){Rt(),gn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=ka(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function ka(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=y(n);return{o:function(i,l){s.value=i,
o=l},d:Re(function(){this.N=xo;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}ct("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});ct("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});it.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Ta(e,t){return Ce(function(){return y(e,t)},[])}var Ea=function(e){queueMicrotask(function(){queueMicrotask(e)})};function Ca(){rr(function(){for(var e;e=yo.shift();)_o.call(e)})}function xo(){yo.push(this)===1&&($.requestAnimationFrame||Ea)(Ca)}var Oe=y(null),G=class extends Error{constructor(n,o){super(o);this.status=n}status},Se=class extends Error{},$a={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},ue=e=>new URL(`..${e}`,location.href).href;function sr(){let e=Oe.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function ne(e,t={}){let n;try{n=
await fetch(ue(e),{...t,headers:{"x-quorlite-console":"1",...sr(),...t.headers},credentials:Oe.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.
aborted?a:new Se("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new Se(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new G(n.status,o||$a[n.status]||`The node returned HTTP ${n.
status}.`)}async function ee(e,t){return(await ne(e,t)).json()}async function*bn(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function vn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(ue(e))].join(" ")}function So(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*_n(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var ar=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function ko(e,t,n,o,a){let s=[];for(let[
p,u]of _n(n,`${o}_bucket`)){if(!p.includes(a))continue;let m=ar(p,"le"),f=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([m==="+Inf"?1/0:Number(m),f])}s.sort((p,u)=>p[0]-
u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,u]}return l}async function To(){let{step_s:e,samples:t}=await ee("/quorlite/history"),n=Date.now()/1e3;return t.map((o,a)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
a)*e))}var ut=3,ge=300,Ra=5,Eo=(e,t)=>[..._n(e,t)].reduce((n,[,o])=>n+o,0);function ir(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-Ra)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<ut/2?[n,e.at(-3)]:[t,n],c=d=>{let g=l?Eo(i,d)-Eo(l,d):
NaN;return g<0?NaN:g/(s(i)-s(l))},p=d=>o&&o!==t?ko(d,o,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,u=t.get("quorlite_raft_is_leader")===
1,m=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),f=[..._n(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,lag:u?Object.fromEntries(f.map(([d,
g])=>[ar(d,"follower"),g])):{"":m},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var La=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function Co(e,t){let n="quorlite_write_stage_duration_seconds";return La.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??
0)-(e.get(`${n}_${p}${s}`)??0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var L=y(null),I=y([]),cr=y([]),Ye=y(null),ur=y(null),Qe=y([]),Le=y({user:null,permissions:["all"]}),Ie=y(!1),A=y(null),Lt=new Map,lr=new Map,R=xe(()=>L.value?.store.
node_id??""),z=xe(()=>I.value.find(e=>e.leader&&e.reachable)?.id??L.value?.store.leader?.node_id??""),Ue=xe(()=>R.value!==""&&z.value===R.value),Xe=xe(()=>L.value!==
null&&z.value===""&&A.value===null),E=e=>Le.value.permissions.some(t=>t==="all"||t===e),Pa=2e3,Na=5e3,Pt=xe(()=>Math.max(L.value?.store.raft?.commit_index??0,...I.
value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Nt(e){if(e.leader&&e.reachable)return 0;let t=Ye.value?.get(`quorlite_raft_follower_lag_ent\
ries{follower="${e.id}"}`),n=e.applied_index&&Pt.value-e.applied_index;return e.quarantine||Number.isNaN(t)?n:t??n}function Ma(e){let t=Date.now();for(let n of e){
let o=n.reachable?n.quarantine?"quarantine":"":"unreachable";o?Lt.get(n.id)?.kind!==o&&Lt.set(n.id,{kind:o,since:t}):Lt.delete(n.id)}I.value=e;for(let n of e){let o=Nt(
n),a=(lr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&lr.set(n.id,[...a,{at:t,behind:o}])}}function yn(e){let t=lr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||
!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function Lo(){let[e,t,n]=await Promise.all(
[ee("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof G&&o.status===503)return{nodes:[]};throw o}),ee("/status"),ee("/quorlite/problems?timeout=2s")]);
cr.value=n.problems,L.value=t,Ma(e.nodes)}var dt=[],Aa='quorlite_write_stage_duration_seconds_count{stage="apply"}',Da=60/ut+1;async function qa(){let e=So(await(await ne(
"/metrics")).text());e.set("at",Date.now()/1e3),Ye.value=e,Qe.value=[...Qe.value,Po(e)].slice(-ge),ur.value=dt.find(t=>t.has(Aa))??null}function Po(e){return dt.
push(e),dt.length>Da&&dt.shift(),ir(dt)}function Oa(e){dt.length=0;let t=Array.from({length:Math.min(ge,e)},()=>ir([]));Qe.value=[...Qe.value,...t].slice(-ge)}function $o(e,t,n=()=>{}){
let o=0,a=Date.now(),s=async()=>{let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),A.value=null}catch(p){p instanceof Se&&(A.value??=Date.
now()),p instanceof G&&p.status===401&&(Ie.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||Ie.value)&&(o=setTimeout(s,A.value?Math.min(e,Pa):e))},l=()=>{
clearTimeout(o),!document.hidden&&!Ie.value&&s()};document.addEventListener("visibilitychange",l),Ie.subscribe(()=>ze(l))}var No=()=>Lo().catch(()=>{});async function Ro(){
Le.value=await ee("/quorlite/me").catch(e=>(e instanceof G&&e.status===401&&(Oe.value=null),Le.value)),Ie.value=!E("status")}async function Mo(){await Ro(),Ie.value||
(Qe.value=(await To().catch(()=>[])).map(Po)),$o(Na,Lo),$o(ut*1e3,qa,Oa),Oe.subscribe(e=>{e&&Ro()})}var Ia=new Intl.NumberFormat("en-US"),C=e=>Ia.format(Math.round(e)),D=(e,t,n=`${t}s`)=>`${C(e)} ${e===1?t:n}`;function pt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:J(e)}function J(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Ao=["B","kB","MB","GB","TB"];function te(e){let t=0;for(;e>=1e3&&t<Ao.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Ao[t]}`}var Do=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),Mt=e=>String(e).padStart(2,"0");function Ze(e){let t=new Date(
e),n=`${Mt(t.getHours())}:${Mt(t.getMinutes())}`,o=`${t.getFullYear()}-${Mt(t.getMonth()+1)}-${Mt(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var de=e=>`${Ze(e)}:${Mt(new Date(e).getSeconds())}`;function ft(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Ua=Symbol.for("pv"),Ba=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Ua,__v:--Ba,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),$.vnode&&$.vnode(p),p}var dr="timeout=5s";function wn(e,t){let[n,o]=_({data:null,error:""}),[a,s]=_(0);return N(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await ee(`${e}\
&${dr}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:m})=>({data:m,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function xn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(w,{children:[t&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",title:n.map(
o=>o.error).join(`
`),children:[ft(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Sn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var qo="Recent events",Ha=5e3;function Fa({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:de(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Ka(){let[e,t]=_(""),n=wn("/quorlite/events?lim\
it=1000",Ha),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:qo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(xn,{activity:n}),n.data?r(Fa,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Oo(){return E("status")?r(Ka,{}):r(Sn,{title:qo,permission:"status"})}var pe=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Io=34,ja=92,Va=91,Wa=93,Uo=123,Ga=125,za=3,Bo=4,Ja=5,
kn=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===ja?this.#i=!0:i===Io&&(this.#a=!1);continue}if(i===Io)this.#a=
!0;else if(i===Va||i===Uo)this.#r++,this.#r===za&&i===Uo&&this.#o++,this.#r===Ja&&!this.#e&&(a(s),this.#l());else if(i===Wa||i===Ga){if(this.#r--,!this.#e)continue;
if(this.#r===Bo)a(s+1),o=this.#n.length;else if(this.#r<Bo){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,Za(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},Qa=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,Ya=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Xa(e){return Ya(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function Za(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(Qa,Xa):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new pe(i.real):BigInt(i.integer)}return n}var At="stored_values&lossy_text",Fo=["weak","linearizable","strong","none"];function Ho(e){return e instanceof pe?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function et(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${Ho(c)}`),i=[...o.map(Ho),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var Be=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),ei={"content-type":"application/json"};async function Pe(e,t,n,o={}){let a=await ne(e,{method:"POST",body:et(t),...o,
headers:{...ei,...o.headers}}),s=new kn(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:m}=await l.read();if(u)break;if(!s.push(i.
decode(m,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var Dt=y(!0),tt=()=>({sql:`PRAGMA fore\
ign_keys=${Dt.value?"ON":"OFF"}`});async function Ne(e,t,n,o){let a=await Pe(e,[tt(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function nt(e,t="",n){let o=e.map(()=>[]),a=await Pe(`/db/query?${At}&skip_statistics${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.
results.find(i=>i.error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var H=y(null),Tn=y(""),ti=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Q=e=>e==null?"":String(e);function ni([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:Q(i),type:Q(l),withoutRowid:c===1,sql:Q(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,m,f]of t?.rows??[]){if(f===1)continue;let d={name:Q(l),type:Q(c).toLowerCase(),notNull:p===
1,key:Number(m),generated:f!==0};s.get(Q(i))?.columns.push({...d,default:u===null?null:Q(u)})}for(let[i,l,c,p,u]of n?.rows??[]){let m=s.get(Q(i))?.foreignKeys??
[],f=m.find(d=>d.id===l)??{id:Number(l),from:[],table:Q(p),to:[]};m.includes(f)||m.push(f),f.from.push(Q(c)),u!==null&&f.to.push(Q(u))}for(let[i,l,c,p,u]of o?.rows??
[]){let m=s.get(Q(i))?.indexes??[],f=m.find(d=>d.name===l)??{name:Q(l),unique:c===1,isExplicit:p==="c",columns:[]};m.includes(f)||m.push(f),f.columns.push(u===null?
"(expression)":Q(u))}for(let[i,l,c]of a?.rows??[])s.get(Q(i))?.triggers.push({name:Q(l),sql:Q(c)});for(let i of s.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=pr(s.get(l.table)));return{tables:[...s.values()]}}var pr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function ae(e="\
weak"){try{H.value=ni(await nt(ti,`&level=${e}`)),Tn.value=""}catch(t){if(e!=="none")return ae("none");Tn.value=t.message}}var Ko=e=>["CREATE","DROP","ALTER"].includes(
e);var qt=y(""),jo=0;function Y(e){qt.value=e,clearTimeout(jo),jo=setTimeout(()=>qt.value="",4e3)}async function V(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}Y(t)}function Vo(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var X=y(null);function ke(e){let t=M(null);return ce(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function Wo(){let e=X.value;return e&&r(ri,{options:e},e.title)}function ri({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>X.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),X.value===e&&o()}catch(l){let c=l instanceof G&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r(ke,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>V(
vn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(oi,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function oi({permission:e}){let[t,n]=_(Oe.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(Oe.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function En({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:Dt.value,disabled:e,onChange:t=>Dt.value=t.currentTarget.checked})," Foreign keys"]})}var Cn=()=>Dt.value?["Foreign keys are \
enforced, so ON DELETE actions can also delete or change rows in other tables."]:[];function mt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new pe(si(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var si=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Go(e){let t=mt(e);return t===null?"NULL":t instanceof
pe?"number":t instanceof Uint8Array?"blob":"text"}var fr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function zo(e,t){let n=fr(e).map(a=>mt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var ai=300,Ot=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),be=e=>e===null?"":e instanceof Uint8Array?`x'${Ot(e)}'`:String(e);function Me(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Ot(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,ai).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function He(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:be(e)}var Jo=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
rt=e=>typeof e=="number"||typeof e=="bigint"||e instanceof pe,Z=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!ii.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,ii=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var It=y(null);function Ae(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),It.value=It.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var $n=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Qo(){let e=M(null),t=It.value;if(N(()=>{let s=()=>It.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),N(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(It.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var Fe=26,Yo=3,li=100,hr=360,ci=64,ui=15e6,di=0,mr=document.createElement("canvas").getContext("2d");function pi(e){return mr?(mr.font="600 12px system-ui, sans\
-serif",Math.ceil(mr.measureText(e).width)+28):hr}var Rn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++di}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(ui,t*Fe)}px`,this.#o&&this.#o.length!==t&&this.#m(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(li,this.#e),s=Array.from({length:a},(g,h)=>h);this.#c=t.map((g,h)=>{let b=s.map(v=>n(v,h)).filter(v=>v!==null);return this.options.numeric?.[h]??(b.length>
0&&b.every(rt))});let i=t.map(g=>Math.min(hr,pi(this.options.sortable?`${g} \u2193`:g)));this.#l=i.map((g,h)=>{let b=Math.max(...s.map(v=>Me(n(v,h)).length),4);
return Math.round(Math.min(hr,Math.max(56,g,b*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((g,h)=>g+h,l)-c,u=Math.min(c,Math.max(ci,i.at(-1)??
0)),m=p+u<=this.element.clientWidth?u:c,f=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(g=>`${g}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${m}px, ${f})`].join(" ")),this.element.style.setProperty("--least",`${p+m}px`),this.#f()}#f(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Fe}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=C(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let m=o(l,u),f=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];f.setAttribute("role","gridcell"),f.className=
`${m===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,f.dataset.cell=`${t},${u}`,d&&(f.id=`${this.#d}-at`);let g=m===null?void 0:s?.(l,u);if(g){
let h=document.createElement("a");h.href=g,h.tabIndex=-1,h.textContent=Me(m),f.append(h)}else f.textContent=Me(m);c.append(f)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Fe)-Yo),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Fe)+2*Yo);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Fe,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Fe>this.element.scrollTop+s-a&&(this.element.scrollTop=o+Fe-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#f(),this.render(!0)}#m(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:rt(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/Fe)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
V(be(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Ln(e){let t=M(null),n=M(null);return ce(()=>{let o=new Rn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ce(()=>n.current?.setRowCount(e.rows),[e.rows]),ce(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var Xo=1e4,Zo=e=>`"${e.replaceAll('"','""')}"`,es=e=>/^ |[",\r\n]/.test(e)?Zo(e):e,fi=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/;
function mi(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Ot(e)}`:typeof e!="string"?String(e):fi.test(e)?Zo(e):es(e)}function hi(e){return e instanceof
Uint8Array?`{"$blob":"${Ot(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ts={csv:e=>`${e.map(es).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ns(e,t,n,o){return e==="csv"?`${n.map(a=>mi(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Me(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${hi(a)}`).join()}}`}var rs=e=>e==="json"?`
]
`:"";function os(e,t,n){return ts[e](t)+n.map((o,a)=>ns(e,t,o,a===0)).join("")+rs(e)}var gi={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function gr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=Xo)o.push(i.slice(l,l+Xo).map(c=>ns(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){Y("F\
etching all rows\u2026");let i=await Pe(`/db/query?${At}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return Y(
`Download failed: ${l}`)}else s(t.rows);Vo([ts[e](n),...o,rs(e)],`result.${e}`,gi[e]),Y(`${D(a,"row")} saved.`)}var bi=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*as(e){for(let t of e.matchAll(bi)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var vi=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),_i=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ve=e=>vi.has(e.verb);function Te(e){let t=[],n=[];for(let o of as(e))o.kind!=="end"||yi(n)?n.push(o):(n.length&&t.push(ss(
e,n)),n=[]);return n.length&&t.push(ss(e,n)),t}function yi(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function ss(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:wi(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function wi(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&_i.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function is(e){if(e.verb!=="DROP")return;let t=[...as(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function br(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var xi=1e5,Si=64*1024*1024,ls=1e3,ki=5,Ht=y([]),fe=y(null),me=y(null),U=y(null),ot="failed",ht="new";addEventListener("pagehide",()=>{U.value&&ne("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":U.value},keepalive:!0}).catch(()=>{}),U.value=null});function Ft({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${At}&timings`}var Ut=[],Kt=()=>{Ht.value=Ut.map(e=>({...e}))};
function cs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function vr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?xi-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,m)=>u+m.reduce((f,d)=>f+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Kt()})),!n||l.length<=p&&o<Si}}var us=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),Pn=({verb:e,words:t})=>us(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function _r(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=us(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Kt()}function Bt(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Kt()}async function ds(e,t,n){let o=`/db/query${Ft(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(Pn(e.part)?Ne:Pe)(o,[e.statement],vr([e],s,!0),{signal:n});return me.value=null,_r([e],i,s)}catch(i){
if(!(i instanceof G&&i.status===503&&a<ki)||n.aborted)return Bt([e],i,n);me.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(c=>setTimeout(
c,ls))}}}async function ps(e,t,n,o){let a=performance.now(),s=()=>{hs(async i=>ps(e,t,n,i))};try{let i=e.map(f=>f.statement),c=`${e.some(f=>ve(f.part)||/\breturning\b/i.
test(f.part.sql))?"/db/request":"/db/execute"}${Ft(t)}`,u=await(e.some(f=>Pn(f.part))?Ne:Pe)(c,i,vr(e,a,!1),{signal:o,headers:{"idempotency-key":n}});_r(e,u,a);
let m=e.some(f=>f.error);u.code==="outcome_unknown"?me.value={text:"The outcome of this write is unknown. It is safe to retry: the write will not be applied twi\
ce.",retry:s}:m&&e.length>1&&(me.value={text:"All statements were rolled back."}),!m&&e.some(f=>Ko(f.part.verb))&&ae()}catch(i){Bt(e,i,o),i instanceof G&&i.status===
503?me.value={text:"Nothing was written.",retry:s}:(i instanceof Se||o.aborted)&&(me.value={text:"The outcome of this write is unknown. It is safe to retry: the\
 write will not be applied twice.",retry:s})}}var Ti=["COMMIT","END","ROLLBACK"],yr=e=>Ti.includes(e.verb)&&!e.words.has("to");function Ei(e){if(e.some(n=>n.part.
verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>yr(n.part))}async function Ci(e){let t=await Pe("/\
db/request",[tt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)throw new Error(n??"The node did not \
start a session.");return t.session}async function fs(e,t,n,o,a){let s=U.value?U.value===ot&&e.verb==="BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(U.value===
ot){if(ht="new",!s&&!yr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");if(!s){if(U.value=null,e.verb==="ROL\
LBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has already failed")}}s&&(U.value=ot),ht==="\
new"&&(ht=await Ci(a));let i={"x-quorlite-session":ht};!s&&U.value&&(i["x-quorlite-transaction"]=U.value);let l=await Pe(`/db/request${n}`,[t],o,{signal:a,headers:i});
return l.session&&l.code!=="outcome_unknown"&&(ht=l.session,U.value=l.transaction??(s?ot:null)),l}async function $i(e,t,n){U.value||(ht="new");for(let[o,a]of e.
entries()){let s=performance.now();try{_r([a],await fs(a.part,a.statement,Ft(t),vr([a],s,!1),n),s)}catch(i){let l=i instanceof G&&i.status===409||n.aborted,c=yr(
a.part);l&&U.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(U.value=c?null:ot),Bt([a],i instanceof G&&i.status===409?new Error(JSON.parse(i.message).error):
i,n)}if(a.error)return Bt(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function wr(e){try{let{error:t}=await fs({verb:e,words:new Set},
{sql:e},"",()=>!0);if(t)throw new Error(t);me.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){let n=t instanceof
G&&t.status===409;n&&(U.value=null),me.value={text:n?JSON.parse(t.message).error:t.message}}}var st=y(null);function Nn(){st.value?.abort(),st.value=null}async function ms(e){
let t=new AbortController,{signal:n}=t;for(st.value=t;!n.aborted&&Ut[0];){let{part:o,statement:a}=Ut[0];try{let s=await ne(`/db/subscribe?level=${e.level}`,{method:"\
POST",headers:{"content-type":"application/json"},body:et([a]),signal:n});for await(let i of bn(s)){let{error:l}=JSON.parse(i);if(l)throw new G(200,l);let c=cs(
o,a,e.level);if(await ds(c,e,n),n.aborted)return;Ut=[c],Kt()}}catch(s){if(n.aborted)return;if(s instanceof G&&s.status!==503)return me.value={text:`Could not wa\
tch this query: ${s.message}`},Nn()}await new Promise(s=>setTimeout(s,ls))}}async function hs(e){Nn(),fe.value?.abort();let t=new AbortController;fe.value=t,me.
value=null;try{await e(t.signal)}finally{fe.value===t&&(fe.value=null)}}function gs(e,t){let n=e.map(({part:o,statement:a})=>cs(o,a,t.level));return Ut=n,Kt(),hs(
async o=>{if(U.value||Ei(n))return $i(n,t,o);if(n.some(a=>!ve(a.part)))return ps(n,t,Be(),o);for(let a of n)o.aborted?Bt([a],null,o):await ds(a,t,o)})}function bs(e,t,n){
if(!ve(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the leader":t||"this node";
return`read on ${a}${a===n&&(o||Ue.value)?", the leader,":""} at level ${e.level}`}var Ri=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function Li(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${D(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${D(e.count,"row")}`}function vs({settings:e}){let[t,n]=_(0),[o,
a]=_("rows"),s=Ht.value,i=s[0]?.rows;N(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");N(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:Li(p)})]})),r("span",{class:"grow"}),ve(c.part)&&s.length===1&&!U.value&&
(c.state==="done"||st.value)&&r("button",{"aria-pressed":st.value!==null,title:"Refresh the result whenever it changes",onClick:()=>st.value?Nn():void ms(e),children:"\
Watch"}),ve(c.part)&&Ri.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(Pi,{}),r(Ni,{result:c,view:ve(c.part)?o:"rows"}),r(Ai,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:fe.value?"Running\u2026":"Run a statement to see its results here."})}function Pi(){
let e=me.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Ni({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(kr,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${D(e.affected,"row")} changed${e.index?` at log \
index ${C(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(Mi,{result:e});let a={columns:e.
columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(be(e.rows[s]?.[i]??null))};return r(w,{children:[r(Ln,{source:e.
rows,rows:e.count,options:a}),n!==null&&r(ke,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),r("form",{onSubmit:s=>(s.
preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>V(n),children:"Copy"}),r("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var xr=40;function Mi({result:e}){let{columns:t,rows:n}=e,o=t.map((m,f)=>n.length>0&&n.slice(0,100).every(d=>d[f]===null||rt(d[f]??null))),[a,
s]=_(Math.max(0,o.lastIndexOf(!0))),[i,l]=_(Math.max(0,o.indexOf(!1)));if(!o.includes(!0))return r("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let c=n.slice(0,xr),p=Math.max(...c.map(m=>Math.abs(Number(m[a]??0))),Number.MIN_VALUE),u=(m,f,d,g)=>r("label",{class:"pick",children:[m," ",
r("select",{value:f,onChange:h=>d(Number(h.currentTarget.value)),children:t.map((h,b)=>g(b)&&r("option",{value:b,children:h}))})]});return r("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[r("p",{children:[u("Values",a,s,m=>o[m]===!0)," ",u("Labels",i,l,()=>!0),n.length>xr&&r("spa\
n",{class:"soft",children:[" Showing the first ",xr," rows."]})]}),c.map(m=>r("div",{children:[r("span",{children:Me(m[i]??null)}),r("i",{style:{width:`${Math.abs(
Number(m[a]??0))/p*62}%`}}),r("b",{children:Me(m[a]??null)})]}))]})}function Sr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function kr({
statement:e}){let[t,n]=_(null);N(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};nt([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??
[]).map(([c,p,,u])=>{let m=(i.get(p)??-1)+1;return i.set(c,m),{depth:m,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=Ce(()=>Array.isArray(t)&&t.some(a=>Sr(
a)==="full table scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"resul\
t-body",children:r("p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"\
plan",children:t.map(a=>r("li",{class:Sr(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:Sr(
a)})]}))}),t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every ro\
w of the table. An index on the columns in the WHERE clause may avoid this."})]})}function Ai({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=ve(e.part)?
`/db/query${Ft(t)}`:"/db/request",i={type:"application/json",body:et(Pn(e.part)?[tt(),e.statement]:[e.statement])},l=c=>()=>V(os(c,n,o),`${D(o.length,"row")} co\
pied.`);return r("div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${D(
e.count,"row")} in `,pt(e.seconds)]}),r("span",{children:a==="failed"?"":bs(e,R.value,z.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Down\
load to get all rows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(w,{children:[r(Ae,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l(
"csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ae,{label:"Download all rows",actions:()=>[{name:"\
Download CSV",run:()=>{gr("csv",e)}},{name:"Download JSON",run:()=>{gr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>V(vn(s,i),"Copied as \
a curl command."),children:"Copy as curl"})]})}var Di=100;function Tr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var An=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),he=y(
Tr("query.text","")),Vt=y(0),jt=y({}),je=y(Tr("query.history",[])),Ke=y({level:"weak",freshness:"",strict:!1,...Tr("query.settings",{})}),ie=null;function bt(e){
he.value=e,ie?.setText(e),location.hash="query"}function Dn(){let e=ie?.selection();if(e&&e.from!==e.to){let n=he.value.slice(0,e.from).split(`
`).length-1;return Te(he.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=br(Te(he.value),Vt.value);return t?[t]:[]}function gt(e){if(ie?.closeCompletion(),
e.length===0||A.value)return!0;let t=[...new Set(e.flatMap(o=>is(o)??[]))];if(t.length===0)return _s(e),!0;let n=t.length===1?"table":"tables";return X.value={title:`\
Drop ${n} ${ft(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...Cn(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>_s(e)},!0}function _s(e){ie?.markErrorLine(0);let t=he.value.trim();je.value=[t,
...je.value.filter(o=>o!==t)].slice(0,Di),An("query.history",je.value);let n=e.map(o=>({part:o,statement:zo(o,jt.value)}));gs(n,Ke.value).then(()=>ie?.markErrorLine(
Ht.value.find(o=>o.state==="failed")?.part.line??0))}function qi(){let e=he.value,t=e===""?0:je.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=je.value[t];return n===void 0||e!==""&&Vt.value!==e.length?!1:(ie?.setText(n),!0)}function Oi(){let e=M(null),[t,n]=_("");N(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(ie=s(e.current,{text:he.value,statements:Te,onChange:(i,l)=>{he.value=i,Vt.value=l,An("query.text",i)},keys:{"Mod-Enter":()=>gt(
Dn()),"Mod-Shift-Enter":()=>gt(Te(he.value)),ArrowUp:qi}}),Vt.value=0,o(),ie.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,ie?.destroy(),
ie=null}},[]);let o=()=>ie?.setSchema(Object.fromEntries((H.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return N(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Ii(){let e=H.value?.tables??[],t=new Set(Te(he.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(w,{children:(n.length?n:e).map(
o=>r(w,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function Ui(){if(je.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{je.value=[],An("query.history",[])};return r(w,{children:[r("ul",{class:"history",children:je.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(ie?.setText(t),ie?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Wt=y([]);function Mn(){document.hidden||A.value||!E("leader-ops")||ee("/quorlite/queries").then(({queries:e})=>Wt.value=
e,()=>{})}function Bi(){if(!E("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Wt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>ne(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(Mn,Mn);return r("\
ul",{class:"reads",children:Wt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[J(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var ys={Tables:Ii,History:Ui,Running:Bi};function Hi(){let[
e,t]=_("Tables");N(()=>{Mn();let o=setInterval(Mn,3e3);return()=>clearInterval(o)},[]);let n=ys[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(ys).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Wt.value.length>
0&&r("em",{children:Wt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function Fi({parts:e}){let t=[
...new Set(e.flatMap(fr))];return r(w,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:jt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>jt.value={...jt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&gt(Dn())}),
r("span",{class:"faint",children:Go(jt.value[n]??"")})]}))})}function Ki(){let e=Ke.value,t=n=>{Ke.value={...e,...n},An("query.settings",Ke.value)};return r(w,{
children:[e.level==="none"&&r(w,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Fo.
map(n=>r("option",{children:n}))})]})]})}function ji(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),gt(e.shiftKey?Te(he.value):
Dn()))}function ws(){N(()=>{ae()},[]);let e=Te(he.value),t=br(e,Vt.value),n=Xe.value&&t!==void 0&&!ve(t),o=E("execute");return r("section",{class:"page query",onKeyDown:ji,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(Oi,{}),r(Hi,{})]}),r("div",{class:"run",children:[fe.value?r("butto\
n",{class:"main",onClick:()=>fe.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||A.value!==null,onClick:()=>gt(Dn()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:fe.value!==null||Xe.value||A.value!==null,onClick:()=>gt(e),children:"Run all"}),
U.value&&r(w,{children:[r("span",{children:U.value===ot?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:fe.
value!==null,onClick:()=>wr("COMMIT"),children:"Commit"}),r("button",{disabled:fe.value!==null,onClick:()=>wr("ROLLBACK"),children:"Roll back"})]}),r(Fi,{parts:t?
[t]:[]}),n&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),Xe.value&&!n&&Ke.value.level!=="none"&&r("button",{onClick:()=>Ke.
value={...Ke.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Le.value.user?`${Le.value.user}\
 has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(En,{disabled:U.value!==null}),r(Ki,{})]}),r(vs,{settings:Ke.value})]})}var $r="/quorlite/statements",xs="Statement statistics",Er=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:pt(e),Cr=[{field:"calls",label:"Calls",format:C},{field:"\
total_time",label:"Total time",format:Er},{field:"mean_time",label:"Mean",format:Er},{field:"max_time",label:"Max",format:Er},{field:"rows",label:"Rows",format:C},
{field:"errors",label:"Errors",format:C},{field:"full_scans",label:"Full scans",format:C}];function Vi(e){X.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:$r},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await ee(`${$r}?${dr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ft(n)} did not respond. The statistics of the other nodes were reset.`)}}}function Wi({statement:{sql:e,has_plan:t}}){let n=Ce(()=>({sql:e,values:Te(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?E("query")?r(kr,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>bt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>V(e),children:"Copy"})]})]})}function Gi({statements:e,sort:t,onSort:n}){
let[o,a]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Cr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(w,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Cr.map(({field:i,label:l,format:c})=>r("td",{class:`num ${s[i]===0?"faint":i}`,"data-label":l,children:c(s[i])}))]}),s.id===
o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+Cr.length,children:r(Wi,{statement:s})})})]},s.id))})]})})}function zi(){let[e,t]=_("total_time"),[n,o]=_(
""),a=wn(`${$r}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r(
"div",{children:[r("h1",{children:xs}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query pla\
n."})]})}),r("div",{class:"toolbar",children:[I.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),
children:[r("option",{value:"",children:"All nodes"}),I.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"\
plain",onClick:a.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>Vi(a.reload),children:"Reset\u2026"})]}),r(xn,{activity:a}),!s&&!a.error&&r("\
p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(w,{children:[r(Gi,
{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,D(s.count,"statement"),
".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function Ss(){return E("leader-ops")?r(zi,{}):r(Sn,{title:xs,
permission:"leader-ops"})}var Rr=1e3,Ji=["zero","one","two","three","four"],Qi=e=>e.voter||e.catching_up===!0;function qn(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var Yi={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function ks(e){let t=[Yi[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${te(e.done_bytes)} of ${te(
e.total_bytes)}`:e.done_bytes>0&&te(e.done_bytes),o=e.seconds_left&&`about ${J(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function Ts(e){return Xi(e)??Zi(e)??el(e)??rl(e)}function Xi({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${Ze(e)}. Showing \
the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function Zi({
isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function el({problems:e}){
let[t,...n]=e.map(tl);return t&&{...t,otherProblems:n}}function tl({severity:e,node:t,summary:n,description:o,remedy:a}){return{level:e==="critical"?"critical":
"warn",title:`${t}: ${n}.`,text:`Details: ${o}. Remedy: ${a}.`}}function nl(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fai\
ls, writes will stop.":`The cluster can tolerate ${Ji[t]??t} voter ${t===1?"failure":"failures"}.`}function rl(e){let{members:t,leader:n}=e;if(!n)return{level:"",
title:"Loading\u2026",text:""};let o=t.filter(Qi),s=t.filter(l=>l.catching_up||(e.lagOf(l)??0)>Rr).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catchi\
ng up${c?`, about ${J(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the only voter: there is no fault tolerance.`,text:["Add two more nodes to t\
olerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===2?"both":`all ${o.length}`} voters are up.`,text:[nl(t),...s].join(
" ")}}var Gt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function vt(e,t,n){let o={};try{for await(let a of bn(await ne(
e,t))){if(o=JSON.parse(a),!o.progress)continue;let{stage:s,bytes:i,total_bytes:l,index:c}=o.progress,p=l?` of ${te(l)}`:"";n(`Progress: ${s}${i?`, ${te(i)}${p}`:
c?`, entry ${C(c)}`:""}\u2026`)}}catch(a){if(![Se,TypeError,SyntaxError].some(s=>a instanceof s))throw a}if(o.result)return o.result;throw new Gt(o.error??"The \
connection to the node was lost.",!o.error||o.code==="outcome_unknown")}var On="/quorlite/backups",zt=e=>de(Date.parse(e));function ol({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${zt(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function sl({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let a=t.
length>0?`, except for ${D(t.length,"gap")}`:"";return`Restorable from ${zt(n.from)} to ${zt(o.until)}${a}.`}function al({history:e}){let{id:t,state:n,is_own:o,
is_foreign:a,bytes:s,last_write:i}=e,l=[o&&"this cluster",a&&"files without a manifest",n==="retired"&&"retired",i&&`last write at ${zt(i)}`,te(s)];return r(w,{
children:["History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function il({listing:e,showsNames:t,isBusy:n,verify:o}){let a=e.histories.
length>1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r(
"tr",{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),a&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"S\
ize"}),r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:zt(s.time),children:s.label})}),t&&r(
"td",{children:r("code",{children:s.name})}),a&&r("td",{children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("span",{class:"warnin\
g",children:", missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:te(s.bytes)}),r("td",{class:"num",children:r(
"button",{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function Es({listing:e,setListing:t}){let[
n,o]=_(!1),[a,s]=_(""),[i,l]=_(null),c=M(null),p=h=>l({status:"running",text:h}),u=async()=>{try{t(await ee(On)),s("")}catch(h){s(h.message)}};N(()=>(E("backup")&&
u(),()=>c.current?.abort()),[]);let m=async()=>{p("Taking a backup\u2026");try{let{index:h}=await vt(On,{method:"POST"},p);E("backup")&&await u(),l({status:"suc\
ceeded",text:h===null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(h){l({status:"fa\
iled",text:h.message})}},f=()=>{X.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled \
backup, it can expire earlier backups."],request:{method:"POST",path:On},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{m()}}},d=async h=>{
let{signal:b}=c.current=new AbortController;p(`Verifying ${h?.label??"the newest state"}\u2026`);try{let v=await vt(`${On}/verify${h?`?${new URLSearchParams({name:h.
name})}`:""}`,{method:"POST",signal:b},p);l({status:v.is_valid?"succeeded":"failed",text:ol(v)})}catch(v){l({status:"failed",text:v.message})}},g=i?.status==="r\
unning";return r("section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),E("backup")&&r(w,{children:[r(
"label",{children:[r("input",{type:"checkbox",checked:n,onChange:h=>o(h.currentTarget.checked)})," Show names"]}),r("button",{class:"plain",onClick:u,children:"\
Refresh"}),r("button",{class:"plain",disabled:g,onClick:()=>d(),children:"Verify latest"})]}),E("snapshot")&&r("button",{class:"plain",disabled:g,onClick:f,children:"\
Back up now\u2026"})]}),e&&e.backups.length>0&&r(il,{listing:e,showsNames:n,isBusy:g,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?D(e.backups.
length,"backup"):"There is no backup"," at ",e.destination,"."]}),e?.histories.map(h=>r("p",{children:[e.histories.length>1&&r(al,{history:h}),sl(h)]},h.id)),e?.
default&&e.histories.length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.
length>0&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!E("snapshot")&&r("p",{class:"soft",children:"Taking a backup r\
equires the snapshot permission."}),!E("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),r("div",{role:"\
status",children:i&&i.status!=="failed"&&r("p",{class:g?"soft":"",children:i.text})}),[a,i?.status==="failed"&&i.text].filter(Boolean).map(h=>r("p",{class:"erro\
r",role:"alert",children:h}))]})}function Cs(e,t){let n=a=>Math.abs(Date.parse(a)-t),o=null;for(let{from:a,until:s}of e){if(Date.parse(a)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let i of[
a,s])(o===null||n(i)<=n(o))&&(o=i)}return o}function $s({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:f})=>f)??e.histories.find(({id:f})=>f===e.default?.history),a=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!a||!s)return null;let i=Date.parse(a.from),l=Date.parse(s.until),c=Math.max(1,l-i),p=f=>Math.min(1,Math.max(0,(f-i)/c))*100,u=e.backups.filter(
f=>f.history===o.id&&!f.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:f=>{let d=f.currentTarget.getBoundingClientRect(),
g=Math.round(i+(f.clientX-d.left)/d.width*c),h=Cs(o.ranges,g);h&&n(h)},children:[o.gaps.map(f=>{let d=Date.parse(f.from),g=Date.parse(f.until),h=`Not restorable\
 between ${de(d)} and ${de(g)}`;return r("span",{class:"gap",title:h,style:{left:`${p(d)}%`,right:`${100-p(g)}%`}})}),u.map(f=>r("i",{title:`Backup ${f.label}`,
style:{left:`${p(Date.parse(f.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:de(i)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:de(l)})]})]})}var ll="The restore either took effect completely or not at all. Check the data before you repeat it.",Rs=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),Ls=e=>({at:e,description:`at ${de(Date.parse(e))}`,time:Date.parse(e)}),Ps=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,cl=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function Ns(e,t,n,o){
try{return await vt(t,{method:e,signal:o},n)}catch(a){throw a instanceof Gt?new Error(`${a.message}
${e==="POST"&&a.isOutcomeUnknown?ll:"No changes were made."}`):a}}function ul({plan:e,addTable:t}){return r(w,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${D(n.rows_inserted,"row")}`,`update ${C(n.rows_updated)}`,`delete ${C(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",D(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",D(n.rows_inserted,"row")," missing, ",C(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function dl({restorePoint:e}){let[t,n]=_(""),[o,a]=_({}),s=M(null),i=M(!1),l=Ps(e.at,t);ce(()=>(a({}),i.current&&p(),i.current=!1,()=>s.
current?.abort()),[l]);let c=h=>{i.current=!0,n(`${t}, ${h}`)},p=async()=>{let{signal:h}=s.current=new AbortController,b=v=>h.aborted||a(v);b({progress:"Reconst\
ructing the database\u2026"});try{b({plan:await Ns("GET",l,v=>b({progress:v}),h)})}catch(v){b({error:v.message})}},u=h=>{let b=h.tables.map(x=>x.name).join(", "),
v=Ps(h.restore_point.at,t);X.value={title:`Restore ${b}?`,lines:[`This restores the state ${e.description}. All later changes to ${b} are lost.`,"The restore is\
 atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:v},confirmLabel:"Restore",kind:"danger",permission:"\
load",run:async()=>{try{a({plan:await Ns("POST",v,x=>a({plan:h,progress:x})),isRestored:!0})}catch(x){throw a({plan:h}),x}Y(`Restored ${b} to the state ${e.description}\
.`),await ae()}}},{progress:m,error:f,plan:d,isRestored:g}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:[
"The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:ue(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"\
Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",
value:t,onInput:h=>n(h.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(h=>h.type==="table").map(h=>r("option",{value:h.
name}))}),r("button",{class:"plain",disabled:!t.trim()||!!m,onClick:p,children:"Preview"}),E("load")&&r("button",{class:"plain",disabled:!d||g||!!m,onClick:()=>d&&
u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[m&&r("p",{class:"soft",children:m}),!m&&!d&&!f&&r("p",{class:"soft",children:t.trim()?"Click\
 Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!E(
"load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",children:g?"The restore made these changes:":"Th\
e restore would make these changes:"}),d&&r(ul,{plan:d,addTable:c})]}),f&&r("p",{class:"error",role:"alert",children:f})]})}function Ms({listing:e}){let[t,n]=_(
{status:"idle"}),[o,a]=_(""),[s,i]=_(""),[l,c]=_(null),p=M(null);N(()=>()=>p.current?.abort(),[]);let u=async()=>{p.current?.abort();let{signal:g}=p.current=new AbortController,
h=v=>g.aborted||n(v),b=new URLSearchParams({contains:o});s&&b.set("at",new Date(s).toISOString()),h({status:"running",progress:"Searching\u2026"});try{let v=await vt(
`/quorlite/archive?${b}&progress`,{signal:g},x=>h({status:"running",progress:x}));h({status:"done",result:v})}catch(v){h({status:"failed",error:v.message})}},m=g=>{
c(Ls(g)),i(cl(Date.parse(g)))},f=t.status==="done"?t.result:null,d=f?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time \
recovery"}),e&&r($s,{listing:e,selectedMs:l?.time,selectTime:m}),r("form",{onSubmit:g=>{g.preventDefault(),u()},children:[r("label",{children:["Statements conta\
ining ",r("input",{placeholder:"DELETE FROM customers",value:o,onInput:g=>a(g.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"\
datetime-local",step:"1",value:s,onInput:g=>i(g.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!s,
onClick:()=>c(Ls(new Date(s).toISOString())),children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"error",role:"alert",children:t.error}),r("div",{role:"\
status",children:[t.status==="idle"&&r("p",{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),t.status===
"running"&&r("p",{class:"soft",children:t.progress}),f&&d.length===0&&r("p",{class:"soft",children:"No matching statements in that hour."})]}),f?.gaps.map(({message:g})=>r(
"p",{class:"warn",children:["Warning: ",g]})),d.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[d.toReversed().map(
g=>r("li",{children:[r("span",{class:"num",children:de(Date.parse(g.time))}),r("code",{children:[g.has_error&&r("b",{class:"failed",children:"Returned an error"}),
" ",g.text]}),r("button",{"aria-pressed":l?.at===Rs(g).at,onClick:()=>c(Rs(g)),children:"Before this\u2026"})]})),f?.has_more&&r("li",{class:"soft",children:"Th\
ere are older entries. Narrow the search or choose an earlier time."})]}),l&&r(dl,{restorePoint:l})]})}async function As(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error(
"This is neither a SQLite file nor SQL text.");return"SQL text"}var Lr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Ds(e,t,n,o,a){return new Promise(
(s,i)=>{let l=new XMLHttpRequest;l.open("POST",ue(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[c,p]of Object.entries(sr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.
upload.onload=()=>o({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored be\
fore you retry.")),l.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>
299)return i(new Error(c||`The node returned HTTP ${l.status}.`));let p=pl(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}
function pl(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}function fl(e){let t=L.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`Start each node with -auto-backup FILE, and t\
he leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below from cro\
n.${t?` The last backup was taken from this node at ${Ze(Date.parse(t))}.`:""}`};let n=Do(e.upload_destination??""),o=e.upload_interval??"",a=`The leader upload\
s a backup to ${n} every ${J(qn(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is behind${s.recoverable_until?`: it ends at ${Ze(
Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${a}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.now()-Date.parse(s.recoverable_until))/
1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${J(u)} ago. The leader archives every write to ${n}.`}}
let i=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${i>0?`; the last successful backup was at ${Ze(i)}`:""}\
.`,text:`${e.last_error}. ${a}`};if(!(i>0))return{level:"warn",title:"No backup has been taken yet.",text:a};let l=(Date.now()-i)/1e3,c=(L.value?.store.raft?.applied_index??
0)-Number(e.last_index??0),p=c>0?`${D(c,"log entry has","log entries have")} been written since the last backup.`:"Nothing has been written since the last backu\
p.";return{level:e.overdue?"warn":"",title:`Backed up ${J(l)} ago.`,text:`${a} ${p}`}}var qs=[{format:"file",name:"SQLite file",query:""},{format:"vacuum",name:"\
SQLite file, vacuumed",query:"vacuum"},{format:"delete",name:"SQLite file in DELETE journal mode",query:"fmt=delete"},{format:"sql",name:"SQL text",query:"fmt=s\
ql"}];function ml(){let[e,t]=_("file"),[n,o]=_({gzip:!1,local:!1}),[a,s]=_([]),i=(Ye.value?.get("quorlite_database_bytes")??0)+(Ye.value?.get("quorlite_wal_byte\
s")??0),l={file:i?`${te(i)}, as stored on disk`:"as stored on disk",vacuum:"smaller; needs disk space for a second copy on the node",delete:"can be opened from \
a read-only directory",sql:"all or selected tables"},c=[qs.find(m=>m.format===e)?.query,n.gzip&&"compress",n.local&&"noleader",e==="sql"&&a.length>0&&`tables=${a.
map(encodeURIComponent).join()}`].filter(Boolean),p=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,u=`/db/backup${c.length?`?${c.join("&")}`:""}`;return r(
"section",{children:[r("h2",{children:"Download"}),qs.map(({format:m,name:f})=>r("label",{class:"choice",children:[r("input",{type:"radio",name:"form",checked:m===
e,onChange:()=>t(m)}),r("b",{children:f}),r("span",{children:l[m]})]})),e==="sql"&&r("fieldset",{class:"tables",children:[r("legend",{children:"Only these table\
s"}),(H.value?.tables??[]).filter(m=>m.type==="table").map(({name:m})=>r("label",{children:[r("input",{type:"checkbox",checked:a.includes(m),onChange:f=>s(f.currentTarget.
checked?[...a,m]:a.filter(d=>d!==m))})," ",m]}))]}),r("label",{class:"choice",children:[r("input",{type:"checkbox",checked:n.gzip,onChange:m=>o({...n,gzip:m.currentTarget.
checked})}),r("b",{children:"gzip"}),r("span",{children:"decompress the file before you restore it"})]}),r("label",{class:"choice",children:[r("input",{type:"ch\
eckbox",checked:n.local,onChange:m=>o({...n,local:m.currentTarget.checked})}),r("b",{children:"From this node"}),r("span",{children:"bypasses the leader; may be\
 missing the latest writes"})]}),r("p",{children:r("a",{class:"button",href:ue(u),download:p,children:"Download"})})]})}function hl({upload:e,cancel:t}){let{file:n,
kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",children:[r("p",{children:[
r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload progress"}),r("p",{class:"num\
 soft",children:[s.isSent?`Uploaded ${te(s.total)}. Validating\u2026`:`${te(s.sent)} of ${te(s.total)}, about ${J(l)} left`,!s.isSent&&r("button",{onClick:t,children:"\
Cancel"})]})]})}function gl(){let[e,t]=_(null),[n,o]=_(""),[a,s]=_(!1),i=M(null),l=M(null),c=I.value.length,p=async(f,d)=>{let g=Date.now();l.current=new AbortController;
let h=b=>t({file:f,kind:d,startedAt:g,progress:b});h({sent:0,total:f.size,isSent:!1});try{await Ds(f,d,Lr(d,c),h,l.current.signal),Y(d==="SQL text"?`Executed ${f.
name}.`:`Restored the database from ${f.name}.`),location.hash="data"}catch(b){o(b.message)}t(null)},u=async f=>{if(o(""),!!f)try{let d=await As(f),g=c===1?"thi\
s node":c?`all ${c} nodes`:"all nodes";X.value={title:d==="SQL text"?`Run ${f.name}?`:`Replace the database with ${f.name}?`,lines:[d==="SQL text"?`The script r\
uns atomically on ${g}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${g}.`,...d==="SQLite file"?["If there is a -wa\
l or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(w,{children:[r("a",{href:ue("/db/backup"),download:"\
before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Lr(d,c),body:`@${f.name}`},confirmLabel:d==="SQL\
 text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(f,d)}}}catch(d){o(d.message)}};return r("section",{children:[r("h2",{children:"Res\
tore from a file"}),e?r(hl,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${a?"over":""}`,onDragOver:f=>(f.preventDefault(),s(!0)),onDragLeave:()=>s(
!1),onDrop:f=>{f.preventDefault(),s(!1),u(f.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a SQLite file or SQL text \
here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,"aria-label":"File \
to load",onChange:f=>{u(f.currentTarget.files?.[0]),f.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"soft",children:[
"Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",c===1?"this node":c?`all ${C(c)} nodes`:"all nodes","."]})]})}
function Os(){let[e,t]=_(null);N(()=>{ae()},[]);let n=fl(L.value?.auto_backups),o=`quorlite backup download backup.sqlite3 --host ${ue("/").slice(0,-1)}`;return r(
"section",{class:"page backup",children:[r("div",{class:`headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:L.value?n.title:"Backup"}),
r("p",{children:L.value&&n.text}),L.value&&!L.value.auto_backups&&r("p",{class:"command",children:[r("code",{children:o}),r("button",{onClick:()=>V(o),children:"\
Copy"})]})]})}),!A.value&&L.value?.auto_backups&&r(Es,{listing:e,setListing:t}),!A.value&&L.value?.auto_backups&&E("backup")&&r(Ms,{listing:e}),!A.value&&r("div",
{class:"pair",children:[E("backup")?r(ml,{}):r("p",{class:"soft",children:"Downloading backups requires the backup permission."}),E("load")?r(gl,{}):r("p",{class:"\
soft",children:"Restoring the database requires the load permission."})]})]})}var Pr=y(null),bl=40,Is=6;function vl(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function _l(e,t,n){
let o=ge-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function at({title:e,unit:t,lines:n,format:o=C,minScale:a=1,placeholder:s}){let i=M(null),[l,c]=_({width:400,height:116});ce(()=>{let T=()=>{
let re=i.current?.querySelector("svg")?.getBoundingClientRect();re?.width&&c({width:re.width,height:re.height})},K=new ResizeObserver(T);return i.current&&K.observe(
i.current),T(),()=>K.disconnect()},[]);let{width:p,height:u}=l,[m,f]=[p-bl,u-20],d=vl(Math.max(a*.98,...n.flatMap(T=>T.points.filter(K=>!Number.isNaN(K))))),g=T=>T/
(ge-1)*m,h=T=>f-T/d*(f-Is),b=Pr.value,v=T=>T.points[b===null?T.points.length-1:b-(ge-T.points.length)]??NaN,x=T=>!Number.isNaN(v(T))||n.every(K=>Number.isNaN(v(
K))),q=T=>T===n.length-1?"c1":"c2",P=T=>{let K=i.current?.getBoundingClientRect();K&&(Pr.value=Math.min(ge-1,Math.max(0,Math.round((T.clientX-K.left)/m*(ge-1)))))},
B=b===null?"now":`${Math.round((ge-1-b)*ut/60)} min ago`;return r("figure",{class:"chart",ref:i,onPointerMove:P,onPointerLeave:()=>Pr.value=null,children:[r("fi\
gcaption",{children:[r("b",{children:e}),!s&&n.map((T,K)=>x(T)&&r("span",{class:`key ${q(K)} ${n.length===1?"only":""}`,children:[T.name," ",r("em",{children:Number.
isNaN(v(T))?"\u2013":o(v(T))})," ",t]}))]}),s?r("p",{class:"placeholder soft",children:s}):null,r("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(T=>r("line",{x1:"0",x2:m,y1:Math.round(h(d*T)),y2:Math.round(h(d*T))})),!s&&[.5,1].map(T=>r("text",{x:p,y:Math.round(h(d*T))+4,"text-anchor":"end",
children:o(d*T)})),!s&&n.map((T,K)=>r("path",{class:q(K),d:_l(T.points,g,h)})),b!==null&&!s&&r("line",{class:"cursor",x1:g(b),x2:g(b),y1:Is,y2:f}),r("text",{class:"\
time",x:"0",y:u-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:u-4,"text-anchor":"end",children:B})]})]})}var Us="application/json";function Jt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await ne(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
Y(t),await No()};X.value={...e,run:i}}function Bs({id:e}){Jt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Us,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function yl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=I.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function Hs(e){
let{id:t}=e;Jt({title:`Remove ${t} from the cluster?`,lines:[yl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Us,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function In(){Jt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function Un(){Jt({title:`Take a snapshot on ${R.value}?`,lines:[`${R.value} truncates its log up to index ${C(Pt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download a full snapshot."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Take snap\
shot",kind:"main",permission:"snapshot"},`Snapshot taken on ${R.value}.`)}function Fs(){Jt({title:`Resync ${R.value}?`,lines:[`${R.value} stops serving requests\
 until it has downloaded the database from ${z.value}.`,"Use this if you know that this node's data is corrupt or has diverged."],request:{method:"POST",path:"/\
quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${R.value} is resyncing.`)}var wl=5.2,Nr=10,Qt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Nr))/wl).toFixed(4)})`,De=(e,t="")=>`${e.api_addr??""}/console/${t}`,xl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Sl(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function kl({member:e,lag:t}){let n=Sl(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Nr&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Qt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Qt(t??0)}})]})}function Tl({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(w,{children:"leader"}):e.id===R.value&&L.value?.store.raft?.state==="Candidate"?r(w,{children:"candi\
date"}):r(w,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function El(e){let t=Lt.
get(e.id);if(!t)return"";let n=`since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.
replace(/\.$/,"")}, ${n}. The node ${e.voter?"still votes, but ":""}serves no reads until it has resynced. If this happens again, check its disk and memory.`:`${/refused/i.
test(e.error??"")?"Connection refused":"No response"} ${n}. Restart the node, and it will catch up automatically.${z.value?" Remove it only if the machine is pe\
rmanently lost.":""}`}function Cl(e){let t=e.reachable&&e.id!==R.value?[{name:"Open console",href:De(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&z.
value&&E("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Bs(e)}]:[],...e.id===R.value&&!e.leader&&E("load")?[{name:"Resync\u2026",red:!0,run:Fs}]:
[],...E("remove")&&z.value?[{name:"Remove\u2026",red:!0,run:()=>Hs(e)}]:[]]}function $l({member:e,gridRow:t}){let n=Nt(e),o=(n??0)>Rr,a=n!==void 0&&e.reachable&&
!e.quarantine&&!A.value,s=o?yn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=El(e),c=A.value?[]:Cl(e);return r("div",{class:`node ${i} ${(n??0)>
Nr?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===R.value&&r("span",{class:"faint",children:" thi\
s node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(Tl,{member:e})}),r("span",{class:"address",role:"cell",children:e.api_addr?r(
"a",{href:De(e),children:xl(e)}):r("span",{class:"faint",children:"\u2013"})}),r(kl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[s!==void 0&&
r("span",{class:"soft",children:[J(s)," left"]}),(n??0)>=100?C(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"cell",class:"\
time num",children:e.id!==R.value&&e.time!==void 0?pt(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),
r("span",{role:"cell",class:"more-cell",children:c.length>0&&r(Ae,{label:`Actions for ${e.id}`,class:"icon",actions:()=>c,children:r($n,{})})}),l&&r("p",{class:"\
reason",role:"cell",children:l})]})}var Rl=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Ks(){let e=L.value?.store.raft?.purged_index??0,t=Pt.value-e,n=e>
0&&t>2e4;return r("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"\
columnheader",children:"Node"}),r("span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",
role:"columnheader",children:[r("span",{class:"title",children:"Entries behind"}),n&&r("span",{class:"old",style:{right:`calc(100% - ${Qt(t)} + 8px)`},children:"\
needs a snapshot"}),Rl.map(([o,a])=>r("span",{class:"tick","aria-hidden":"true",style:{left:Qt(o)},children:a}))]}),r("span",{role:"columnheader",class:"num",children:"\
Lag"}),r("span",{role:"columnheader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheade\
r",children:r("span",{class:"sr-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${I.value.length+2}`},children:e>0&&
r("i",{style:{width:Qt(t)}})}),I.value.map((o,a)=>r($l,{member:o,gridRow:a+2},o.id))]})}function Bn(){return Ts({localId:R.value,leader:z.value,members:I.value,offlineSince:A.value,isStatusDenied:Ie.value,problems:cr.value,lagOf:Nt,catchUpSeconds:yn})}
function Mr(){let e=I.value.filter(t=>t.id!==R.value&&t.reachable&&t.api_addr);return e.length===0?null:r(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(w,{children:[n>0&&", ",r("a",{href:De(t,location.hash),children:t.id})]})),"."]})}function Ll(){let e=Bn(),t=L.value?.store.open&&!A.value,n=`quorlited\
 -node-id n2 -join ${L.value?.store.addr} data2`,o=I.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${L.value?"":"delayed"}`,children:[r(
"div",{role:"status",children:[r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(Mr,{})]}),e.otherProblems?.map(({level:a,title:s,text:i})=>r(
"p",{children:[r("b",{class:a,children:s})," ",i]})),t&&L.value?.store.jobs?.map(a=>r("p",{children:ks(a)})),o&&r("p",{class:"command",children:[r("code",{children:n}),
r("button",{onClick:()=>V(n),children:"Copy"})]})]}),t&&z.value&&r("div",{class:"actions",children:E("snapshot")&&r(w,{children:[r("button",{class:"plain",onClick:In,
children:"Check consistency\u2026"}),r("button",{class:"plain",onClick:Un,children:"Take snapshot\u2026"})]})})]})}var Pl=e=>e<10?e.toFixed(1):C(e);function js(e){
let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function Nl(){let e=Qe.value,t=c=>e.map(c),n=(...c)=>Math.max(
0,...e.flatMap(p=>c.map(u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=js(n(c=>c.database,c=>c.log)),s=js(n(c=>c.memory)),i=I.
value.find(c=>c.leader),l=Ue.value?null:i?r(w,{children:["Measured on ",r("a",{href:De(i),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"\
charts",children:[r(at,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(at,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),
r(at,{title:"Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Pl,minScale:5,placeholder:l}),r(at,{title:"\
Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||R.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),r(at,{title:"Disk",unit:a.unit,lines:[
{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,minScale:1e6}),r(at,{title:"Memory",unit:s.unit,lines:[{points:t(c=>c.
memory)}],format:s.format,minScale:1e6})]})}function Ml(){let[e,t]=[ur.value,Ye.value],n=Ue.value&&e&&t&&e!==t?Co(e,t):[],o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;
let a=s=>s<10?s.toFixed(2):C(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write takes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r(
"li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[r("b",{children:a(s.ms)})," ",s.name]}))})]})}
var Vs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.
entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,
...e.build,...e.node})]];function Al({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:
s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",{children:t.map(([o,a])=>r("div",{children:[r("dt",{children:o}),r("dd",{children:a||
"\u2013"})]}))})}function Dl(){let[e,t]=_(""),n=L.value;if(!n)return null;let o=JSON.stringify(n,null,2),a=Vs.find(([s])=>s===e);return r("section",{class:"more",
children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",R.value]}),[...Vs.map(([s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","a\
ria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(Al,{tree:a[1](n)}),e==="Status as JSON"&&r(w,{children:[r("button",{class:"plain",onClick:()=>V(
o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Ws(e,{percent:t,seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${J(n)} left`}`}
function ql(){let{verification:e,hashing:t}=L.value?.store.divergence??{},n=t?` \xB7 ${Ws("hashing",t)}`:"";return e?.running?` \xB7 ${Ws("consistency check",e.
running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency checked ${J(e.age_seconds)} ago${n}`:n}function Gs(){let e=L.
value,t=e?.store.raft;return r("section",{class:`page cluster ${A.value?"stale":""}`,children:[r(Ll,{}),e?.store.open&&r(w,{children:[r(Ks,{}),r("div",{class:"p\
art",children:[r("h2",{children:R.value}),r("span",{class:"soft",children:["up ",J(qn(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr,
" \xB7 term ",t?.term,ql()]})]}),r(Nl,{}),r(Ml,{}),r(Dl,{})]})]})}var Yt=200,_e=y({}),Ol=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function _t(e){if(e.type!=="table")return[];let t=pr(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(Z):[Ol(e)]}function Xt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?He(e):e instanceof pe&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function zs(e,t,n,o){let a=_t(
e),s=e.columns.map(v=>Z(v.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=v=>v.length===1?v[0]:`(${v.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(v=>Xt(v,l)))}`);let u=a.length?` ORDER BY ${a.map(v=>`${v}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",m=c.length?` WHERE ${c.join(" AND ")}`:"",f=`SELECT ${[...a,...s].join(", ")} FROM ${Z(e.name)}${m}${u} LIMIT ${Yt+1}`,[d]=await nt(
[{sql:f,values:l}],`&level=${o}`),g=(d?.rows??[]).map(v=>({key:v.slice(0,a.length),cells:v.slice(a.length)})),h=g.length>Yt,b=g.slice(0,Yt);return i&&b.reverse(),
{rows:b,hasNewer:i?h:n!==null,hasOlder:a.length>0&&(i||h)}}async function yt(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await nt([{sql:`SELECT count(*) FROM ${Z(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return rt(i)?
Number(i):null}var ye=y(new Map),Ar=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${be(n)}`)]),wt=(e,t)=>ye.value.get(Ar(e,t)),Fn=e=>[...ye.value.values()].filter(
t=>t.table.name===e.name);function Js(e){let t=new Map(ye.value),n=Ar(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ye.value=t}function Dr(e,t,n,o){
let a=wt(e,t),s=new Map(a?.changes);He(o)===He(t.cells[n]??null)?s.delete(n):s.set(n,o),Js({table:e,row:t,changes:s,isDeleted:!1})}function Qs(e,t){Js({table:e,
row:t,changes:new Map,isDeleted:!wt(e,t)?.isDeleted})}function qr(e){let t=new Map(ye.value);for(let n of e)t.delete(Ar(n.table,n.row));ye.value=t}function Or(e,t,n){
let o=wt(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function Ys({table:e,row:t,changes:n,isDeleted:o},a=Xt){let s=[],i=h=>Z(e.columns[h]?.name??
""),l=[...n].map(([h,b])=>`${i(h)} = ${a(b,s)}`),c=_t(e),p=c.map((h,b)=>`${h} = ${a(t.key[b]??null,s)}`),f=(o||!e.columns.some(h=>h.key>0)||c.some(h=>/^(_?rowid_?|oid)$/.
test(h))?e.columns.map((h,b)=>b):[...n.keys()]).filter(h=>!c.includes(i(h))).map(h=>`${i(h)} IS ${a(t.cells[h]??null,s)}`),d=[...p,...f].join(" AND ");return{sql:o?
`DELETE FROM ${Z(e.name)} WHERE ${d}`:`UPDATE ${Z(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var Ir=e=>Ys(e,He).sql,Hn={text:"",key:""};async function Xs(e){
let t=e.map(i=>Ys(i)),n=e.map(Ir).join(";");Hn.text!==n&&(Hn={text:n,key:Be()});let o=await Ne("/db/execute",t,()=>!0,{headers:{"idempotency-key":Hn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(Hn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return qr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{ye.value.size>0&&e.preventDefault()});var jn=new Set([""]);function we(e,t=""){return jn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var Zs=2,Kn=104,Il=[8,175];function ea({
slot:e,isAbove:t,related:n,isCentered:o}){let a=o?92:Il[e]??0,s=a+Kn/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,m=f=>f.length>14?
`${f.slice(0,13)}\u2026`:f;return r("a",{href:we(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("re\
ct",{x:a+.5,y:t?.5:141.5,width:Kn,height:"26",rx:"3"}),r("text",{x:a+Kn/2,y:t?18:159,"text-anchor":"middle",children:m(n.table)}),r("text",{class:"on",x:u?s-4:s+
4,y:t?46:134,"text-anchor":u?"end":"start",children:m(n.on)})]})}function Ul({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.
table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.
length+o.length===0)return r("p",{class:"soft first",children:"None."});if(t.length>Zs||o.length>Zs)return r("ul",{class:"columns two",children:[t.map(i=>r("li",
{children:[r("b",{children:i.on}),r("span",{children:["\u2192 ",r("a",{href:we(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("\
a",{href:we(i.table),children:i.table})}),r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r(
"svg",{class:"relations",viewBox:`0 ${a} 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(ea,{slot:l,isAbove:!0,related:i,
isCentered:t.length===1})),o.map((i,l)=>r(ea,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Kn,
height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function ta({table:e}){
let[t,n]=_(!1),o=s=>{let i=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===
1&&u.columns[0]===s&&!i?.key);return[...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].
filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Struct\
ure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(Ul,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.
map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h\
2",{children:"Indexes"}),r("ul",{class:"columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(
", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{title:s.name,children:s.name}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(w,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>V(e.sql),children:"Copy"})]})]})}var Bl=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function na({table:e,close:t}){let[n,o]=_({}),[a,s]=_(""),i=M(Be()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],m=p.map(d=>{let g=n[d.name]??"";return Xt(/char|clob|text/.test(d.type)?g:mt(g),u)}),
f=p.length?`(${p.map(d=>Z(d.name)).join(", ")}) VALUES (${m.join(", ")})`:"DEFAULT VALUES";try{let d=await Ne("/db/execute",[{sql:`INSERT INTO ${Z(e.name)} ${f}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Be());let g=d.error??d.results[0]?.error;if(g)throw new Error(
g);Y(`1 row inserted at log index ${C(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r(ke,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:Bl(
p),autocomplete:"off",spellcheck:!1,onInput:m=>{o({...n,[p.name]:m.currentTarget.value}),i.current=Be()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Hl={rows:[],hasNewer:!1,hasOlder:!1},Fl=64*1024,Kl=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:mt(n)};function ra(e,t,n){let o=`DROP ${e.toUpperCase()} ${Z(t)}`,a=et([tt(),{sql:o}]);X.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The ta\
ble and ${n?`its ${D(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Cn():[],"You can get it back only by resto\
ring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await Ne("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);Y(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await ae()}}}function jl({grid:e,editing:t,onDone:n}){let o=M(null),a=e.cellBox(t.row,t.column);if(ce(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function Vl({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),a=Fn(e),s=un(async()=>{
o({busy:!0,error:""});try{let u=await Xs(Fn(e));o({busy:!1,error:""}),u.savedCount&&Y(`${D(u.savedCount,"row")} changed at log index ${C(u.index)}.`),t(u.conflicts)}catch(u){
o({busy:!1,error:u.message})}},[e,t]);if(N(()=>{let u=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&Fn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",u),()=>removeEventListener("keydown",u)},[s]),a.length===0)return null;let i=a.reduce((u,m)=>u+m.changes.size,0),l=a.filter(u=>u.isDeleted).length,c=[
i>0&&`${D(i,"cell")} changed`,l>0&&`${D(l,"row")} deleted`].filter(Boolean).join(", "),p=Xe.value||A.value!==null;return r("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",{onClick:()=>qr(a),children:"Discard"}),
r("button",{class:"write",disabled:n.busy||p,onClick:s,children:[n.busy?"Saving\u2026":`Save ${D(a.length,"row")}`," ",r("kbd",{children:"Ctrl \u21B5"})]})]}),r(
"pre",{tabIndex:0,children:Jo(a.map(u=>`${Ir(u)};`).join(`
`)).map((u,m)=>m%2===0?u:u.startsWith("'")?r("i",{children:u}):r("b",{children:u}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:p?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function Wl({table:e,onInserted:t,filter:n}){let[o,a]=_(!1),s=_e.value[e.name],i=E("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{V(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>ra("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>ra(l,e.name,s)}]:[]],p=()=>bt(`SELECT ${e.columns.map(u=>Z(u.name)).join(", ")}
FROM ${Z(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=we(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?D(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(En,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Ae,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r($n,{})}),o&&
r(na,{table:e,close:u=>{a(!1),u&&t()}})]})}function oa({table:e,filter:t}){let[n,o]=_(null),[a,s]=_(null),[i,l]=_(1),[c,p]=_(""),[u,m]=_(null),[f,d]=_(null),[g,
h]=_(0),b=M(null),v=E("execute")&&_t(e).length>0,x=un(async S=>{let k=Xe.value?"none":"weak";try{o(await zs(e,t,S,k)),p("")}catch(F){p(F.message)}},[e,t]);N(()=>{
x(a)},[a,x]),N(()=>{t&&yt(e,t,"1s").then(d)},[e,t]);let q=un((S=[])=>{let k=S.map(F=>F.row.key.map(be).join(", "));k.length&&Y(`Row ${k.join("; ")} was changed \
by another client and was not overwritten.`),x(a),yt(e,"","200ms").then(F=>_e.value={..._e.value,[e.name]:F})},[x,a,e]),P=S=>{let k=S==="older"?n?.rows.at(-1):n?.
rows[0];k&&(l(Math.max(1,S==="older"?i+(n?.rows.length??0):i-Yt)),s({key:k.key,direction:S}))},{rows:B}=n??Hl,T=t?f:_e.value[e.name],K=_t(e),re={columns:e.columns.
map(S=>S.name),numbered:!1,label:`Rows of ${e.name}`,value:(S,k)=>{let F=B[S];return F?Or(e,F,k):null},mark:(S,k)=>{let F=B[S]&&wt(e,B[S]);return F?k<0?`changed\
 ${F.isDeleted?"removed":""}`:F.changes.has(k)?"edited":"":""},link:(S,k)=>{let F=e.columns[k]?.name??"",en=e.foreignKeys.find(Fr=>Fr.from.length===1&&Fr.from[0]===
F);return en&&we(en.table,`${en.to[0]??"rowid"} = ${He(B[S]?.cells[k]??null)}`)},selected:h,open:(S,k)=>{let F=B[S]?.cells[k];!(!v||e.columns[k]?.generated||F instanceof
Uint8Array&&F.length>Fl)&&B[S]&&m({row:S,column:k,text:be(Or(e,B[S],k))})},clear:(S,k)=>v&&B[S]&&Dr(e,B[S],k,null)},Zt=S=>{let k=u&&B[u.row];k&&S!==null&&Dr(e,k,
u.column,Kl(e,u.column,S,k.cells[u.column]??null)),m(null),b.current?.element.focus()},oe=B[g],Ee=i+B.length-1;return r("div",{class:"table",children:[r(Wl,{table:e,
filter:t,onInserted:q}),r("form",{class:"where",onSubmit:S=>(S.preventDefault(),location.hash=we(e.name,new FormData(S.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&r("p",{class:"error",role:"alert",children:c}),n&&B.length===0&&!c?r("p",{class:"result-body empt\
y",children:t?"No matching rows.":"No rows yet."}):n?r(Ln,{source:n,rows:B.length,version:ye.value,options:re,grid:S=>b.current=S}):r("p",{class:"result-body em\
pty soft delayed",children:c?"":"Loading\u2026"}),u&&b.current&&r(jl,{grid:b.current,editing:u,onDone:Zt}),r("div",{class:"foot",children:[r("span",{role:"statu\
s",children:B.length>0&&`${C(i)}\u2013${C(Ee)}${typeof T=="number"?` of ${C(T)}`:""}${K.length?`, sorted by ${K.join(", ")} descending`:""}`}),r("span",{class:"\
grow"}),v&&oe&&r("button",{onClick:()=>Qs(e,oe),children:[wt(e,oe)?.isDeleted?"Keep":"Delete"," row ",oe.key.map(be).join(", ").slice(0,40)]}),r("button",{disabled:!n?.
hasNewer,onClick:()=>P("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>P("older"),children:"Older \u203A"})]}),r(Vl,{table:e,onSaved:q})]})}var Gl="200ms";async function zl({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||A.value)return;t.type==="table"&&(_e.value={..._e.value,[t.
name]:await yt(t,"",Gl)})}}function Jl({table:e}){let t=_e.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:C(t)});let n=async()=>{
_e.value={..._e.value,[e.name]:await yt(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function Ql({tables:e,
selected:t}){let[n,o]=_(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...ye.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:we(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(Jl,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&a[0]&&(location.hash=we(a[0].name))}),r("ul",{children:a.filter(c=>c.type!=="vie\
w").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}function Yl({table:e,filter:t}){let[n,o]=_(jn.has(t));if(n)return r(oa,{table:e,
filter:t});let a=()=>location.replace(we(e.name));return r("div",{class:"table",children:r(ke,{label:"Run the filter from this link?",onClose:a,children:[r("h2",
{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"plain",onClick:a,
autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{jn.add(t),o(!0)},children:"Run filter"})]})]})})}var Xl=`CREATE TABLE pet (\

  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function sa({rest:e}){N(()=>{ae().then(()=>H.value&&zl(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:Tn.
value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",E("execute")&&r("button",{class:"link",onClick:()=>bt(
Xl),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(Ql,{tables:o.tables,
selected:a}),a?r(Yl,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(ta,{table:a},a.name)]})}var le=y("");function Ur(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var xt=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function Zl(){let e=H.value?.tables??[],t=I.value.filter(n=>n.id!==R.value&&n.api_addr);
return[xt("Cluster","C"),xt("Query","Q"),xt("Data","D"),xt("Statements","S"),xt("Events","E"),xt("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(De(n))})),...E("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:In},{name:"Take snapshot\u2026",kind:"action",go:Un}]:[],{name:"Toggle theme",kind:"action",go:Ur},{name:"Keyboard shortcuts",kind:"action",keys:"?",
go:()=>le.value="shortcuts"}]}function aa(){return le.value==="palette"?r(ec,{}):null}function ec(){let[e,t]=_(""),[n,o]=_(0),a=Zl().filter(({name:l})=>l.toLowerCase().
includes(e.toLowerCase())).slice(0,9),s=l=>{le.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,
a.length))),l.key==="Enter"&&s(a[n])};return r(ke,{label:"Go to",class:"finder",onClose:()=>le.value="",children:[r("input",{class:"find-field",placeholder:"Sea\
rch pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found-${n}`:
void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:a.
map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kbd",{children:l.
keys})]}))})]})}var tc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or action"],["/","fo\
cus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","re\
call previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C","copy a \
cell"],["Esc","close a dialog, or leave the table"]];function ia(){return le.value!=="shortcuts"?null:r(ke,{label:"Keyboard shortcuts",onClose:()=>le.value="",children:[
r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:tc.map(([e,t])=>r("div",{children:[
r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),le.value=""),children:r("button",{class:"plain",autofocus:!0,
children:"Close"})})]})}var nc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},rc=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function la(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
le.value=le.value==="palette"?"":"palette";return}if(rc(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=nc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")le.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Br={cluster:Gs,query:ws,data:sa,statements:Ss,events:Oo,backup:Os},ca=y(location.hash.slice(1));addEventListener("hashchange",()=>ca.value=location.hash.slice(
1));function oc(){let[e="",...t]=ca.value.split("/");return{name:e in Br?e:"cluster",rest:t.map(decodeURIComponent)}}function sc(){let e=A.value?"unreachable":L.
value&&!z.value?"no leader":"",t=I.value.find(a=>a.id===R.value)?.voter===!1,n=e||(Ue.value?"leader":t?"read replica":"follower"),o=()=>[...I.value.filter(a=>a.
id!==R.value&&a.api_addr).map(a=>({name:`Open ${a.id}'s console`,href:De(a,location.hash)})),{name:`Version ${L.value?.build.version.replace(/^v/,"")}`,href:ue(
"/licenses")},...Le.value.user?[{name:`Signed in as ${Le.value.user}`,run:()=>{}}]:[]];return R.value?r(Ae,{label:`This console is served by ${R.value}, ${n}. O\
pen another node's console`,class:`here ${e?"bad":Ue.value?"is-leader":""}`,actions:o,children:[r("b",{children:R.value})," ",r("i",{children:n})]}):null}function ac({
name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",children:[r("svg",{viewBox:"0 0 18 18","aria\
-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5 1v16"})]}),r("span",{children:"Quorlite"})]}),
r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(Br).map(t=>r("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.
toUpperCase())}))}),r(sc,{}),r("button",{class:"find",onClick:()=>le.value="palette",children:["Go to\u2026 ",r("kbd",{children:"Ctrl K"})]}),r("button",{class:"\
icon","aria-label":"Toggle theme",onClick:Ur,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{
class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function ic({name:e}){let t=Bn();return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"\
status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&r(Mr,{})]})}function lc(){let{name:e,rest:t}=oc(),n=Br[e];return r(w,{children:[r("a",
{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.querySelector("main")?.focus()),children:"Skip to content"}),r(ac,{name:e}),r(ic,{name:e}),r(
"main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:"status",hidden:!qt.value,children:qt.value}),r(Wo,{}),r(aa,{}),r(ia,{}),r(Qo,{})]})}
Re(()=>{let e=Bn(),t=e.level?e.title.replace(/\.$/,""):z.value?`${z.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});la();Mo();var Hr=document.
createElement("div");Hr.id="app";document.body.append(Hr);to(r(lc,{}),Hr);
